import { replicasIn, nameOf, type Process, type ReplicaSet } from '../../cluster/replica-set.js'
import type { PeerName } from '../../../index.js'
import type { Answer } from '../../cluster/rpcs.js'
import { type Head, type PrepareResponse, replicaSetsOf, type ShardConfig, type Vote } from '../rpcs.js'

/** What a prepare phase does next. */
export type NextAction =
  /** Ask these processes, and wait for the next answer. The list is empty if the prepare phase only waits. */
  | { readonly kind: 'ask'; readonly processes: readonly Process[] }
  /** No further answer is needed, or none can come. */
  | { readonly kind: 'end' }

/** What a prepare phase knows before it asks. */
export interface PrepareInput {
  /** The new replica set. */
  readonly replicaSet: ReplicaSet
  /** The processes that may be asked. */
  readonly live: readonly Process[]
  /** Whether the prepare phase waits for all of them in any case. */
  readonly mustAskAll: boolean
  /** The voters that an earlier prepare phase has found. They have started before any answer to this one. */
  readonly knownVoters: readonly Process[]
}

/**
 * Collects the promises for one epoch, and says what they show. It sends nothing itself.
 *
 * It asks as few processes as it can, so that a process that hangs delays only the shards that it holds. That is safe, because a majority
 * of a replaced replica set includes a voter that has the newer configuration, and the prepare phase then asks on.
 */
export class PreparePhase {
  /** The highest epoch that has preempted this prepare phase. */
  rivalEpoch: number | undefined
  readonly #votes = new Map<Process, Vote>()
  readonly #asked = new Set<Process>()
  readonly #unanswered = new Set<Process>()

  constructor(private readonly start: PrepareInput) {}

  get replicaSet(): ReplicaSet {
    return this.start.replicaSet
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

  /** The members that may know a newer state and have not promised. A shard without a configuration is new, unless they know better. */
  get needed(): PeerName[] {
    if (this.config !== undefined) return [...new Set(this.#absentVoters.map(nameOf))]
    const present = this.present.map(nameOf)
    const named = [...this.#votes.values()].flatMap(({ mayKnowMore = [] }) => mayKnowMore)
    return [...new Set(named)].filter((name) => !present.includes(name))
  }

  /** Whether it has found a configuration, and all voters that it still needs have provably ended. */
  get lacksOnlyRestartedVoters(): boolean {
    return this.config !== undefined && this.#absentVoters.every((voter) => this.#hasRestarted(voter))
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

  /** Asks in widening groups: the old and the new replicas; if a majority is missing, the other voters; and then all. */
  nextAction(): NextAction {
    if (this.rivalEpoch !== undefined) return { kind: 'end' }
    const { config, voters } = this
    const { replicaSet, live, mustAskAll } = this.start
    const mayHaveBranches = mustAskAll || this.heads.length > 1
    const isEnough = config !== undefined && this.#absentVoters.length === 0
    // The old owner is asked even if the others are a majority, because only it has the changes that did not wait for the backup.
    const replicas = [...replicasIn(replicaSet), ...replicasIn(config?.replicaSet ?? [])]
    const groups = [mayHaveBranches ? live : replicas, ...(isEnough ? [] : [voters, live])]
    for (const group of groups) {
      const processes = live.filter((process) => group.includes(process) && !this.#asked.has(process))
      const isOpen = processes.length > 0 || group.some((process) => this.#unanswered.has(process))
      if (isOpen) return { kind: 'ask', processes }
    }
    return { kind: 'end' }
  }

  /** The voters that have not promised, in those replica sets of the configuration that lack a majority. */
  get #absentVoters(): Process[] {
    const { config } = this
    const replicaSets = config === undefined ? [] : replicaSetsOf(config)
    return replicaSets
      .filter((replicaSet) => !this.#hasMajorityOf(replicaSet))
      .flatMap((replicaSet) => this.#absentOf(replicaSet))
  }

  #absentOf(replicaSet: ReplicaSet): Process[] {
    return replicaSet.filter((process) => !this.#votes.has(process))
  }

  /** Half of a replica set is enough if the other half has restarted, and so cannot vote elsewhere. */
  #hasMajorityOf(replicaSet: ReplicaSet): boolean {
    const absent = this.#absentOf(replicaSet)
    if (2 * absent.length < replicaSet.length) return true
    return 2 * absent.length === replicaSet.length && absent.every((process) => this.#hasRestarted(process))
  }

  /**
   * Whether another process has promised under the name of an absent voter, after that voter had started. A vote from before then may
   * be the late answer of its predecessor. Generations would not tell, because a node may raise its own at any time.
   */
  #hasRestarted(voter: Process): boolean {
    return this.start.knownVoters.includes(voter) && this.present.some((other) => nameOf(other) === nameOf(voter))
  }
}
