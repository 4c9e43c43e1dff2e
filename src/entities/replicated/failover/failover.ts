/**
 * How a process becomes the owner of a shard: it acts as the proposer of Paxos.
 *
 * Two owners cannot both commit commands, because a commit needs both replicas of its epoch, and every quorum includes
 * one of them. The witness decides between two failovers that each reach one replica. test/model checks these rules.
 */
import {
  catchError,
  concat,
  defer,
  EMPTY,
  every,
  expand,
  first,
  forkJoin,
  ignoreElements,
  map,
  merge,
  mergeWith,
  type Observable,
  of,
  race,
  repeat,
  skip,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { backoffMs } from '../../../core/lib/backoff.js'
import { type Emit, handle, perform } from '../../../core/lib/operators.js'
import type { PeerName } from '../../../index.js'
import type { ReplicatedContext } from '../context.js'
import type { Shard } from '../shards/shard.js'
import {
  backupIn,
  replicasIn,
  isSameReplicaSet,
  nameOf,
  type Process,
  type ReplicaSet,
} from '../../cluster/replica-set.js'
import { type NextAction, PreparePhase } from './prepare-phase.js'
import { type Answer, done, refused } from '../../cluster/rpcs.js'
import {
  acceptRpc,
  type InEpoch,
  type Installation,
  installRpc,
  learnRpc,
  type PrepareResponse,
  prepareRpc,
  replicaSetsOf,
  type ShardConfig,
  type Source,
} from '../rpcs.js'
import { type Branch, newBranch } from '../shard-data.js'

export const retryBackoff = { firstMs: 20, maxMs: 1000 }
/** A prepare phase of this length counts as blocked, so that its process accepts a spare before a leave times out. */
const stalledPrepareMs = 10_000
/** A wait of this length is reported. */
const longWaitMs = 10_000
/** The longest wait of a merge with the branch of a leaving process. It ends well within the default timeout of a leave. */
const leavingBranchWaitMs = 10_000
/** Bounds the size of a configuration. A merge ranks a side correctly unless it has forked this often in one partition. */
const maxForks = 16

/** The outcome of the prepare phase. */
type Decision =
  /** The failover must try again later. */
  | { readonly kind: 'retry' }
  /** The votes include a replica with all committed changes, or the shard is new. */
  | { readonly kind: 'continue'; readonly formerReplicaSets: readonly ReplicaSet[] }
  /** The failover goes on without processes that may have had a newer replica. */
  | { readonly kind: 'branch'; readonly formerReplicaSets: readonly ReplicaSet[]; readonly reason: string }

/** How an attempt has ended. */
interface Attempt {
  readonly replicaSet: ReplicaSet
  readonly isServing: boolean
}

/** Makes this process the owner of one shard. It tries one epoch after the other until it succeeds. */
export class Failover {
  /** The epoch that preempted the last attempt, and the voters that this attempt found. */
  #rivalEpoch = 0
  #knownVoters: readonly Process[] = []

  constructor(
    private readonly shard: Shard,
    private readonly context: ReplicatedContext,
  ) {}

  /** Emits the replica set once it serves, and completes. */
  run$(): Observable<ReplicaSet> {
    const { placement, scheduler, random } = this.context
    const moved$ = placement.replicaSetOf$(this.shard.number).pipe(skip(1))
    const backoff$ = (attempts: number): Observable<unknown> =>
      race(timer(backoffMs(attempts, retryBackoff, random), scheduler), moved$)
    return defer(() => this.#attempt$()).pipe(
      repeat({ delay: backoff$ }),
      first(({ isServing }) => isServing),
      map(({ replicaSet }) => replicaSet),
    )
  }

  #attempt$(): Observable<Attempt> {
    const { shard } = this
    const { placement, clock } = this.context
    // Safety does not depend on the clock. It only spares a new process a first attempt that would be preempted.
    const epoch = Math.max(this.#rivalEpoch + 1, shard.promised + 1, Math.floor(clock().wallMs))
    const request = { shard: shard.number, epoch }
    const replicaSet = placement.replicaSetOf(shard.number)
    shard.knownMembers = placement.liveMembers
    const phase = new PreparePhase({
      replicaSet,
      live: placement.live,
      mustAskAll: shard.mustAskAll,
      knownVoters: this.#knownVoters,
    })
    const established$ = defer(() => this.#establish$(request, phase, this.#decide(phase)))
    return concat(this.#collectPromises$(request, phase), established$).pipe(
      map((isServing) => ({ replicaSet, isServing })),
    )
  }

  /** Runs the prepare phase. This process promises first, so that no earlier failover can install a replica on it meanwhile. */
  #collectPromises$(request: InEpoch, phase: PreparePhase): Observable<never> {
    const { shard } = this
    const { placement, rpcs, scheduler } = this.context
    const take = (process: Process, answer: Answer<PrepareResponse>): void => {
      phase.noteAnswer(process, answer)
      if (answer.kind === 'done' && answer.response.kind === 'promised')
        shard.quorumTimeout.adopt(answer.response.vote.wait)
    }
    const ask$ = (process: Process): Observable<NextAction> => {
      phase.noteAsked(process)
      return rpcs
        .ask$(process, prepareRpc, { ...request, replicaSet: phase.replicaSet, wait: shard.quorumTimeout.wait })
        .pipe(
          tap((answer) => take(process, answer)),
          map(() => phase.nextAction()),
        )
    }
    const noteStall$ = timer(stalledPrepareMs, scheduler).pipe(
      perform(() => shard.quorumTimeout.noteBlocked(phase.config?.epoch ?? 0)),
    )
    phase.noteAsked(placement.self)
    take(placement.self, shard.prepare({ ...request, replicaSet: phase.replicaSet }))
    return of(phase.nextAction()).pipe(
      expand((action) => (action.kind === 'ask' ? merge(...action.processes.map(ask$)) : EMPTY)),
      mergeWith(noteStall$),
      takeWhile(({ kind }) => kind === 'ask'),
      ignoreElements(),
    )
  }

  #decide(phase: PreparePhase): Decision {
    const { present, rivalEpoch, replicaSet, voters } = phase
    this.#rivalEpoch = rivalEpoch ?? 0
    this.#knownVoters = voters
    if (rivalEpoch !== undefined) return { kind: 'retry' }
    if (phase.config !== undefined && this.shard.hasAnsweredDespite(phase.config)) this.context.onNoQuorum?.()
    if (phase.lacksOtherBranch && !this.context.prefersAvailability) {
      this.shard.mustAskAll = true
      return { kind: 'retry' }
    }
    // This comes first, so that the quorum timeout also runs while the new backup is unreachable.
    const decision = this.#decideOnVoters(phase)
    return replicasIn(replicaSet).every((replica) => present.includes(replica)) ? decision : { kind: 'retry' }
  }

  #decideOnVoters(phase: PreparePhase): Decision {
    const { config, needed, present, replicaSet } = phase
    const formerReplicaSets =
      config === undefined ? [] : replicaSetsOf(config).filter((other) => !isSameReplicaSet(other, replicaSet))
    if (needed.length === 0) return { kind: 'continue', formerReplicaSets }
    const awaited = phase.lacksOnlyRestartedVoters ? this.#othersThan(present) : needed
    if (awaited.length > 0) return this.#decideWhileBlocked(phase, awaited)
    // The former replica sets still count. Otherwise this failover and one that it has not heard of could both succeed.
    return { kind: 'branch', formerReplicaSets, reason: `these processes have restarted: ${needed.join(', ')}` }
  }

  /** No failover waits for a voter that has restarted. But that voter may have passed the shard on to any other member. */
  #othersThan(present: readonly Process[]): PeerName[] {
    const { live, awaited } = this.context.placement
    return [...new Set([...live.filter((process) => !present.includes(process)).map(nameOf), ...awaited])]
  }

  #decideWhileBlocked({ config, heads }: PreparePhase, awaited: readonly PeerName[]): Decision {
    const { shard } = this
    const { placement, quorumTimeoutMs, prefersAvailability, reports } = this.context
    const reason = `these processes do not answer: ${[...awaited].sort().join(', ')}`
    const waitedMs = shard.quorumTimeout.noteBlocked(config?.epoch ?? 0)
    // A member that this node has never seen may have just joined. After a long wait, it has more likely failed earlier.
    const isLost = (name: PeerName): boolean =>
      placement.isGone(name) || (waitedMs >= longWaitMs && !placement.liveMembers.includes(name))
    const hasWaitedEnough = waitedMs >= quorumTimeoutMs || (prefersAvailability && awaited.every(isLost))
    // The larger side of a partition may continue without a loss, so the smaller side begins a branch only when a
    // caller waits. Lossy entities always begin one, because their first caller cannot wait for the next attempt.
    const isNeeded = prefersAvailability || shard.isWanted || !placement.isMinority
    // A successor with a branch of its own cannot keep a spare, so only a merge saves the branch of a leaving process.
    const hasLeavingBranch = heads.length > 1 && heads.some(({ process }) => !placement.candidates.includes(process))
    const mustMergeNow = hasLeavingBranch && waitedMs >= leavingBranchWaitMs
    if ((hasWaitedEnough && isNeeded) || mustMergeNow) return { kind: 'branch', formerReplicaSets: [], reason }
    // Asking group by group would make each further attempt take several round trips.
    shard.mustAskAll = true
    if (waitedMs >= longWaitMs)
      reports.warn('entities-waiting', `commands wait for up to ${quorumTimeoutMs} ms, because ${reason}`)
    return { kind: 'retry' }
  }

  /** Installs both replicas, sends `accept` to the other processes that have promised, and serves. Emits whether it succeeded. */
  #establish$(request: InEpoch, phase: PreparePhase, decision: Decision): Observable<boolean> {
    if (decision.kind === 'retry') return of(false)
    const { replicaSet, sources, present } = phase
    const { rpcs, losses, random, onNoQuorum } = this.context
    if (decision.kind === 'branch') {
      losses.noteLoss(request.shard, decision.reason)
      if (this.shard.hasAnsweredAlone) onNoQuorum?.()
    }
    const continued = decision.kind === 'continue' ? phase.branchToContinue : undefined
    const branch = continued ?? newBranch(random)
    const { formerReplicaSets } = decision
    const fork = { branch, fromEpoch: phase.config?.epoch ?? 0 }
    const forks = decision.kind === 'branch' ? [...(phase.forks ?? []), fork].slice(-maxForks) : phase.forks
    const config = { ...request, replicaSet, formerReplicaSets, forks, bypassed: this.#bypassedAfter(phase) }
    const others = present.filter((process) => !replicasIn(replicaSet).includes(process))
    const accept$ = (process: Process): Observable<Answer> =>
      rpcs.ask$(process, acceptRpc, config).pipe(map((answer) => (phase.reliesOn(process) ? answer : done)))
    return concat(
      this.#install$({ config, branch, sources }),
      defer(() => merge(...others.map(accept$))),
      defer(() => of(this.#serve(config, branch))),
    ).pipe(every(({ kind }) => kind === 'done'))
  }

  #bypassedAfter({ config, needed }: PreparePhase): readonly PeerName[] | undefined {
    const { missing } = this.context.placement
    const bypassed = [...new Set([...needed, ...missing.filter((name) => config?.bypassed?.includes(name))])]
    return bypassed.length > 0 ? bypassed : undefined
  }

  /** Installs the replicas of the owner and the backup. It has succeeded if each emitted answer is `done`. */
  #install$(installation: Installation): Observable<Answer> {
    const { rpcs, placement } = this.context
    const { config, branch, sources } = installation
    const backup = backupIn(config.replicaSet)
    const own$ = defer(() => this.shard.install$(installation))
    if (backup === undefined) return own$
    const backup$ = (from: readonly Source[]): Observable<Answer> =>
      rpcs.ask$(backup, installRpc, { ...installation, sources: from }, { group: from[0]?.process })
    if (sources.length <= 1) {
      this.shard.offeredReplicaSet = config.replicaSet
      // The owner installs last. If the backup has ended since its promise, no configuration may make later failovers
      // wait for it.
      return forkJoin({ answer: backup$(sources), replica: this.shard.replicaFor$(installation) }).pipe(
        handle(({ answer, replica }, emit: Emit<Answer>) => {
          emit(answer.kind === 'done' ? this.shard.hold(replica, installation) : answer)
        }),
        catchError(() => of(refused)),
      )
    }
    // Two separate merges could resolve a conflict differently, so the backup copies the owner's result.
    const merged = { process: placement.self, branch, epoch: config.epoch, version: 0, isEmpty: false, rank: 0 }
    return concat(own$, backup$([merged]))
  }

  /** Serves, and tells the voters that the configuration is chosen. A voter that misses this sends a catch-up request. */
  #serve(config: ShardConfig, branch: Branch): Answer {
    const { rpcs, placement } = this.context
    const answer = this.shard.serve(config)
    if (answer.kind !== 'done') return answer
    const chosen = { config: { ...config, formerReplicaSets: [] }, branch }
    const voters = replicaSetsOf(config).flat()
    this.shard.learn(chosen)
    for (const process of placement.live) {
      if (process !== placement.self && voters.includes(process)) rpcs.ask(process, learnRpc, chosen, () => undefined)
    }
    return answer
  }
}
