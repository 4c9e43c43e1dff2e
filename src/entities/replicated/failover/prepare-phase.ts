import { replicasIn, nameOf, type Process, type ReplicaSet } from '../../cluster/replica-set.js'
import type { PeerName } from '../../../index.js'
import type { Answer } from '../../cluster/rpcs.js'
import {
  type Fork,
  type Head,
  type PrepareResponse,
  replicaSetsOf,
  type ShardConfig,
  type Source,
  type Vote,
} from '../rpcs.js'
import { rankBranches } from './branch-ranking.js'

export type NextAction =
  /** Ask these processes, and wait for the next answer. The list is empty if the prepare phase only waits. */
  | { readonly kind: 'ask'; readonly processes: readonly Process[] }
  /** No further answer is needed, or none can come. */
  | { readonly kind: 'end' }

export interface PrepareInput {
  /** The new replica set. */
  readonly replicaSet: ReplicaSet
  /** The processes that may be asked. */
  readonly live: readonly Process[]
  /** Whether to wait for all live processes, even after a quorum has promised. */
  readonly mustAskAll: boolean
  /** The voters that an earlier attempt has found. They started before any process answered this attempt. */
  readonly knownVoters: readonly Process[]
}

/**
 * Phase 1 of Paxos for one epoch, without I/O: it collects the promises, and says which processes to ask next.
 *
 * It asks as few processes as possible, so that a hanging process delays only its own shards. That is safe, because any
 * quorum of a replaced replica set includes a voter with the newer configuration, whose voters are then asked, too.
 */
export class PreparePhase {
  /** The highest epoch that has preempted this prepare phase. */
  rivalEpoch: number | undefined
  readonly #votes = new Map<Process, Vote>()
  readonly #asked = new Set<Process>()
  readonly #unanswered = new Set<Process>()

  constructor(private readonly input: PrepareInput) {}

  get replicaSet(): ReplicaSet {
    return this.input.replicaSet
  }

  /** The processes that have promised. */
  get present(): Process[] {
    return [...this.#votes.keys()]
  }

  /** The newest configuration in the votes. Within an epoch, that is the one without the former replica sets. */
  get config(): ShardConfig | undefined {
    const configs = [...this.#votes.values()].flatMap(({ config }) => config ?? [])
    return configs.sort((a, b) => b.epoch - a.epoch || a.formerReplicaSets.length - b.formerReplicaSets.length)[0]
  }

  /** The voters of all replica sets in that configuration. */
  get voters(): Process[] {
    const { config } = this
    return config === undefined ? [] : replicaSetsOf(config).flat()
  }

  /** The newest replica of each branch. */
  get heads(): Head[] {
    const heads = [...this.#votes.values()].flatMap(({ head }) => head ?? [])
    heads.sort((a, b) => b.epoch - a.epoch || b.version - a.version)
    return heads.filter((head) => head === heads.find(({ branch }) => branch === head.branch))
  }

  /** The replicas from which the new ones are built, the highest rank first. */
  get sources(): Source[] {
    return [...rankBranches(this.heads, this.#votes), ...this.#replacedOwners].filter(({ isEmpty }) => !isEmpty)
  }

  /** The replicas of owners that have answered commands alone, and whose branch has a later epoch that may lack those commands. */
  get #replacedOwners(): Source[] {
    const { heads } = this
    return [...this.#votes.values()].flatMap(({ head, hasAnsweredAlone }) => {
      if (head === undefined || !hasAnsweredAlone) return []
      const isReplaced = heads.some(({ branch, epoch }) => branch === head.branch && epoch > head.epoch)
      return isReplaced ? [{ ...head, rank: 0 }] : []
    })
  }

  /**
   * The branch that the new replicas can continue. A merge needs a new one: if a rival preempts it, the rival's later
   * epoch would replace a merged replica of the same branch.
   */
  get branchToContinue(): Head['branch'] | undefined {
    const { heads } = this
    const isMerge = heads.length > 1 || this.#replacedOwners.length > 0
    return isMerge ? undefined : heads[0]?.branch
  }

  /** The forks that the next configuration inherits. A merge continues the history of its winner. */
  get forks(): readonly Fork[] | undefined {
    const [winner, loser] = rankBranches(this.heads, this.#votes)
    return (winner && loser ? this.#votes.get(winner.process)?.config : this.config)?.forks
  }

  /** The members whose promises are missing for a quorum. Without a configuration, these are all members that may have one. */
  get needed(): PeerName[] {
    if (this.config !== undefined) return [...new Set(this.#absentVoters.map(nameOf))]
    const present = this.present.map(nameOf)
    const named = [...this.#votes.values()].flatMap(({ mayKnowMore = [] }) => mayKnowMore)
    return [...new Set(named)].filter((name) => !present.includes(name))
  }

  /** Whether a configuration was found, and all voters that are missing for a quorum have restarted. */
  get lacksOnlyRestartedVoters(): boolean {
    return this.config !== undefined && this.#absentVoters.every((voter) => this.#hasRestarted(voter))
  }

  /**
   * Whether a process from the other side of the last fork has promised, but none of the live replicas that it follows.
   * That happens while a partition heals. Serving now would run that side's commands on the wrong branch.
   */
  get lacksOtherBranch(): boolean {
    const lastFork = this.config?.forks?.at(-1)
    if (lastFork === undefined) return false
    return [...this.#votes.values()].some(({ config, lostVoters = [] }) => {
      if (config === undefined || config.forks?.some(({ branch }) => branch === lastFork.branch)) return false
      const replicas = replicasIn(config.replicaSet).filter((process) => !lostVoters.includes(process))
      return replicas.length > 0 && !replicas.some((process) => this.#votes.has(process))
    })
  }

  /**
   * Whether the failover must begin again if this process does not accept. With a quorum, it relies only on the voters
   * and on processes with a replica. Any other process may end at any time, because its leave does not wait for the shard.
   */
  reliesOn(process: Process): boolean {
    // The comparison uses names, because a promise under the name of a voter may have proved a restart.
    const isVoter = [...this.voters, ...this.replicaSet].some((voter) => nameOf(voter) === nameOf(process))
    return !this.#hasQuorum || isVoter || this.#votes.get(process)?.head !== undefined
  }

  noteAsked(process: Process): void {
    this.#asked.add(process)
    this.#unanswered.add(process)
  }

  noteAnswer(process: Process, answer: Answer<PrepareResponse>): void {
    this.#unanswered.delete(process)
    if (answer.kind !== 'done') return
    const { response } = answer
    if (response.kind === 'promised') this.#votes.set(process, response.vote)
    else this.rivalEpoch = Math.max(response.epoch, this.rivalEpoch ?? 0)
  }

  /** Asks the old and the new replicas first. While a quorum is missing, it asks the other voters, and then all processes. */
  nextAction(): NextAction {
    if (this.rivalEpoch !== undefined) return { kind: 'end' }
    const { config, voters } = this
    const { replicaSet, live, mustAskAll } = this.input
    // After a fork, any new process may be a successor of the bypassed members.
    const mayHaveBranches = mustAskAll || config?.bypassed !== undefined || this.heads.length > 1
    // The old owner is asked even if the others form a quorum. Without `waitForBackup`, only it has the latest changes.
    const replicas = [...replicasIn(replicaSet), ...replicasIn(config?.replicaSet ?? [])]
    const groups = [mayHaveBranches ? live : replicas, ...(this.#hasQuorum ? [] : [voters, live])]
    for (const group of groups) {
      const processes = live.filter((process) => group.includes(process) && !this.#asked.has(process))
      const isOpen = processes.length > 0 || group.some((process) => this.#unanswered.has(process))
      if (isOpen) return { kind: 'ask', processes }
    }
    return { kind: 'end' }
  }

  get #hasQuorum(): boolean {
    return this.config !== undefined && this.#absentVoters.length === 0
  }

  /** The voters that have not promised, in those replica sets of the configuration that lack a quorum. */
  get #absentVoters(): Process[] {
    const { config } = this
    const replicaSets = config === undefined ? [] : replicaSetsOf(config)
    return replicaSets
      .filter((replicaSet) => !this.#hasQuorumOf(replicaSet))
      .flatMap((replicaSet) => this.#absentOf(replicaSet))
  }

  #absentOf(replicaSet: ReplicaSet): Process[] {
    return replicaSet.filter((process) => !this.#votes.has(process))
  }

  /** Half of a replica set is enough if the other half has restarted, and so cannot vote elsewhere. */
  #hasQuorumOf(replicaSet: ReplicaSet): boolean {
    const absent = this.#absentOf(replicaSet)
    if (2 * absent.length < replicaSet.length) return true
    return 2 * absent.length === replicaSet.length && absent.every((process) => this.#hasRestarted(process))
  }

  /**
   * Whether a later process has promised under the name of an absent voter. Unless the voter was known before this
   * attempt, the promise may be a late answer from its predecessor. Gossip generations cannot order the two, because a
   * node may raise its generation at any time.
   */
  #hasRestarted(voter: Process): boolean {
    return this.input.knownVoters.includes(voter) && this.present.some((other) => nameOf(other) === nameOf(voter))
  }
}
