/**
 * How a process becomes the owner of a shard. Two owners cannot both confirm commands: a change needs both holders of its epoch, and
 * a takeover needs a promise from one of them. The voters decide between two takeovers that each have one holder. test/model checks
 * these rules.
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
  type Observable,
  of,
  race,
  repeat,
  skip,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { type Emit, handle } from '../../../core/lib/operators.js'
import type { PeerName } from '../../../index.js'
import type { EntitiesContext } from '../../context.js'
import type { Shard } from '../shards/shard.js'
import {
  type Answer,
  type Branch,
  type Config,
  type Head,
  type InEpoch,
  type Installation,
  type PromiseResponse,
  refused,
  replicaSetsOf,
} from '../../cluster/rpcs.js'
import {
  backupIn,
  replicasIn,
  isSameReplicaSet,
  nameOf,
  type Process,
  type ReplicaSet,
} from '../../cluster/replica-set.js'
import { type Move, PreparePhase } from './prepare-phase.js'

export const firstRetryMs = 20
const maxRetryMs = 1000
/** A wait of this length is reported. */
const longWaitMs = 10_000
/** Numbers below this take no memory of their own in V8. */
const branchCount = 2 ** 30

/** What the promises allow. */
type Decision =
  /** The takeover must try again later. */
  | { readonly kind: 'retry' }
  /** The votes include a copy with all committed changes, or the shard is new. */
  | { readonly kind: 'continue'; readonly formerTeams: readonly ReplicaSet[] }
  /** The takeover goes on without processes that may have had a newer copy. */
  | { readonly kind: 'branch'; readonly formerTeams: readonly ReplicaSet[]; readonly reason: string }

/** How an attempt has ended. */
interface Attempt {
  readonly team: ReplicaSet
  readonly isServing: boolean
}

/** Makes this process the owner of one shard. It tries one epoch after the other until it succeeds. */
export class Failover {
  /** What the last attempt has found. */
  #rivalEpoch = 0
  #knownVoters: readonly Process[] = []

  constructor(
    private readonly shard: Shard,
    private readonly context: EntitiesContext,
  ) {}

  /** Emits the team once it serves, and completes. */
  run$(): Observable<ReplicaSet> {
    const { placement, scheduler } = this.context
    const moved$ = placement.teamOf$(this.shard.number).pipe(skip(1))
    const pause$ = (attempts: number): Observable<unknown> =>
      race(timer(Math.min(maxRetryMs, firstRetryMs * 2 ** (attempts - 1)), scheduler), moved$)
    return defer(() => this.#attempt$()).pipe(
      repeat({ delay: pause$ }),
      first(({ isServing }) => isServing),
      map(({ team }) => team),
    )
  }

  #attempt$(): Observable<Attempt> {
    const { shard } = this
    const { placement, clock } = this.context
    // The clock only saves a new process the attempt in which it would learn the current epoch.
    const epoch = Math.max(this.#rivalEpoch + 1, shard.promised + 1, Math.floor(clock().wallMs))
    const step = { shard: shard.number, epoch }
    const team = placement.teamOf(shard.number)
    const poll = new PreparePhase({
      team,
      live: placement.live,
      mustAskAll: shard.mustAskAll,
      knownVoters: this.#knownVoters,
    })
    const established$ = defer(() => this.#establish$(step, poll, this.#decide(poll)))
    return concat(this.#collectPromises$(step, poll), established$).pipe(map((isServing) => ({ team, isServing })))
  }

  /** Completes when the poll has ended. This process promises first, so that no earlier takeover can give it a copy meanwhile. */
  #collectPromises$(step: InEpoch, poll: PreparePhase): Observable<never> {
    const { shard } = this
    const { placement, bundles } = this.context
    const take = (process: Process, answer: Answer<PromiseResponse>): void => {
      poll.noteAnswer(process, answer)
      if (answer.kind === 'done' && answer.response.kind === 'promised') shard.patience.adopt(answer.response.vote.wait)
    }
    const ask$ = (process: Process): Observable<Move> => {
      poll.noteAsked(process)
      return bundles.ask$(process, 'promise', { ...step, team: poll.team, wait: shard.patience.wait }).pipe(
        tap((answer) => take(process, answer)),
        map(() => poll.nextMove()),
      )
    }
    poll.noteAsked(placement.self)
    take(placement.self, shard.promise({ ...step, team: poll.team }))
    return of(poll.nextMove()).pipe(
      expand((move) => (move.kind === 'ask' ? merge(...move.processes.map(ask$)) : EMPTY)),
      takeWhile(({ kind }) => kind === 'ask'),
      ignoreElements(),
    )
  }

  #decide(poll: PreparePhase): Decision {
    const { present, rivalEpoch, team, voters } = poll
    this.#rivalEpoch = rivalEpoch ?? 0
    this.#knownVoters = voters
    if (rivalEpoch !== undefined) return { kind: 'retry' }
    // The patience also runs while the new holders are absent.
    const decision = this.#decideOnVoters(poll)
    return replicasIn(team).every((holder) => present.includes(holder)) ? decision : { kind: 'retry' }
  }

  #decideOnVoters(poll: PreparePhase): Decision {
    const { config, needed, present, team } = poll
    const formerTeams =
      config === undefined ? [] : replicaSetsOf(config).filter((other) => !isSameReplicaSet(other, team))
    if (needed.length === 0) return { kind: 'continue', formerTeams }
    const awaited = poll.lacksOnlyRestartedVoters ? this.#othersThan(present) : needed
    if (awaited.length > 0) return this.#decideWhileBlocked(config, awaited)
    // The former teams still count. Otherwise this takeover and one that it has not heard of could both succeed.
    return { kind: 'branch', formerTeams, reason: `these processes have restarted: ${needed.join(', ')}` }
  }

  /** No takeover waits for a voter that has restarted. But that voter may have passed the shard on to any other member. */
  #othersThan(present: readonly Process[]): PeerName[] {
    const { live, awaited } = this.context.placement
    return [...new Set([...live.filter((process) => !present.includes(process)).map(nameOf), ...awaited])]
  }

  #decideWhileBlocked(config: Config | undefined, awaited: readonly PeerName[]): Decision {
    const { shard } = this
    const { placement, patienceMs, isLossy, reports } = this.context
    const reason = `these processes do not answer: ${awaited.join(', ')}`
    const waitedMs = shard.patience.noteBlocked(config?.epoch ?? 0)
    const hasWaitedEnough = waitedMs >= patienceMs || (isLossy && awaited.every((name) => placement.isGone(name)))
    // The larger side of a partition may go on without a loss, so the small side begins no branch that no caller needs.
    // Lossy entities do, because their first caller could not wait for the next attempt.
    const isNeeded = isLossy || shard.isWanted || !placement.isMinority
    if (hasWaitedEnough && isNeeded) return { kind: 'branch', formerTeams: [], reason }
    // Widening circles would make each further attempt take several round trips.
    shard.mustAskAll = true
    if (waitedMs >= longWaitMs)
      reports.warn('entities-waiting', `commands wait for up to ${patienceMs} ms, because ${reason}`)
    return { kind: 'retry' }
  }

  /** Fills both holders, has the other processes accept them, and serves. Emits whether all of that has succeeded. */
  #establish$(step: InEpoch, { team, heads, present }: PreparePhase, decision: Decision): Observable<boolean> {
    if (decision.kind === 'retry') return of(false)
    const { bundles, reports, random } = this.context
    if (decision.kind === 'branch') reports.noteLoss(step.shard, decision.reason)
    const continued = decision.kind === 'continue' && heads.length === 1 ? heads[0] : undefined
    const branch = continued?.branch ?? Math.floor(random() * branchCount)
    const config = { ...step, team, formerTeams: decision.formerTeams }
    const sources = heads.filter(({ isEmpty }) => !isEmpty)
    const others = present.filter((process) => !replicasIn(team).includes(process))
    return concat(
      this.#install$({ config, branch, sources }),
      defer(() => merge(...others.map((process) => bundles.ask$(process, 'accept', config)))),
      defer(() => of(this.#serve(config, branch))),
    ).pipe(every(({ kind }) => kind === 'done'))
  }

  /** Makes both processes holders. It has succeeded if each emitted answer is `done`. */
  #install$(installation: Installation): Observable<Answer> {
    const { bundles, placement } = this.context
    const { config, branch, sources } = installation
    const backup = backupIn(config.team)
    const own$ = defer(() => this.shard.install$(installation))
    if (backup === undefined) return own$
    const backup$ = (from: readonly Head[]): Observable<Answer> =>
      bundles.ask$(backup, 'install', { ...installation, sources: from }, { group: from[0]?.process })
    if (sources.length <= 1) {
      this.shard.offeredTeam = config.team
      // The backup may have ended since its promise. A configuration with it would make the next takeover wait for it.
      return forkJoin({ answer: backup$(sources), copy: this.shard.copyFor$(installation) }).pipe(
        handle(({ answer, copy }, emit: Emit<Answer>) => {
          emit(answer.kind === 'done' ? this.shard.hold(copy, installation) : answer)
        }),
        catchError(() => of(refused)),
      )
    }
    // Two merges could decide a close conflict differently, so the backup copies the result of the owner.
    const merged = { process: placement.self, branch, epoch: config.epoch, version: 0, isEmpty: false }
    return concat(own$, backup$([merged]))
  }

  /** Serves, and releases the former teams. It does not wait for the answers, because a voter that misses the release asks for it. */
  #serve(config: Config, branch: Branch): Answer {
    const { bundles, placement } = this.context
    const answer = this.shard.serve(config)
    if (answer.kind !== 'done') return answer
    const release = { config: { ...config, formerTeams: [] }, branch }
    const voters = replicaSetsOf(config).flat()
    this.shard.learn(release)
    for (const process of placement.live) {
      if (process !== placement.self && voters.includes(process))
        bundles.ask(process, 'learn', release, () => undefined)
    }
    return answer
  }
}
