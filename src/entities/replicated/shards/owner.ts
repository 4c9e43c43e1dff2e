import {
  bindCallback,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  ignoreElements,
  interval,
  map,
  merge,
  type Observable,
  observeOn,
  of,
  repeat,
  startWith,
  Subject,
  type Subscription,
  switchMap,
  takeWhile,
} from 'rxjs'
import { KeyedSubject } from '../../../core/lib/keyed-subject.js'
import { perform } from '../../../core/lib/operators.js'
import type { ReplicatedContext } from '../context.js'
import { Alarms } from '../../runtime/timers/alarms.js'
import { deferred } from '../../runtime/activation.js'
import { lengthOfEvents, nextRetryMs } from '../../runtime/outbox/events.js'
import { firstDueMs } from '../../runtime/record.js'
import { lengthOfKeys } from '../../runtime/idempotency.js'
import type { Respond } from '../../cluster/rpc-batcher.js'
import type { StateUpdate } from '../../runtime/patches.js'
import { backupIn, nameOf, type Process, type ReplicaSet, witnessIn } from '../../cluster/replica-set.js'
import { missingQuorum$, silentVoterMs, voterTimeoutMsOf } from './quorum-check.js'
import type { ShardReplica } from './shard-replica.js'
import { sweepOf } from './sweep.js'
import { ShardTurn } from './turn.js'
import {
  type Answer,
  done,
  fullBatchLength,
  type IdsPage,
  inDoubt,
  refused,
  type RequestOf,
} from '../../cluster/rpcs.js'
import { appendRpc, type runRpc, type StateNotification } from '../rpcs.js'
import { newBranch, type ShardChange } from '../shard-data.js'

const maxSweepIntervalMs = 30_000
const maxAlarmsPerTurn = 200

/** Without `waitForBackup`, the changes of this period share one request. A request costs more CPU than ten changes. */
const lateBackupMs = 100

/**
 * The primary of one shard for one epoch. A change is committed when the backup has applied it. Reads also wait for the
 * backup, because its answer proves that no other owner has taken over. Without `waitForBackup`, commands return early,
 * but subscribers and event handlers still see only committed changes.
 */
export class Owner {
  readonly backup: Process | undefined
  /** The committed state changes, by entity id. */
  readonly #committed = new KeyedSubject<StateUpdate>()
  readonly #alarms: Alarms
  /** When this owner began, in Unix ms. */
  readonly #sinceMs: number
  /** The uncommitted turns that need `#endTurn`, and the entities for which they announce a timer. */
  readonly #openTurns = new Set<ShardTurn>()
  readonly #announcing = new Map<string, ShardTurn>()
  /** Each sweep gives these entities a turn, in case their wake has failed or the clock has jumped back. */
  readonly #withEvents = new Set<string>()
  /** Emits when lossy entities have answered a batch before its commit. */
  readonly #answeredEarly = new Subject<void>()
  readonly #work: Subscription
  /** The total length of the changes that the backup has not acknowledged yet, in characters. */
  #uncommittedLength = 0
  /** The version of the replica at the last pause of this process, until the backup has acknowledged a later one. */
  #versionAtPause: number | undefined
  #isStopped = false

  /**
   * @param replica The backup has it, too, so its events count as committed.
   * @param resign Is called when the backup refuses or fails. It must stop this owner.
   */
  constructor(
    private readonly shard: number,
    private readonly replica: ShardReplica,
    replicaSet: ReplicaSet,
    private readonly context: ReplicatedContext,
    private readonly resign: () => void,
  ) {
    const { idleMs, scheduler } = context
    this.backup = backupIn(replicaSet)
    this.#alarms = new Alarms(context)
    this.#sinceMs = context.clock().wallMs
    for (const [id, record] of replica.scheduled)
      this.#alarms.set(id, Math.min(firstDueMs(record), record.events.length > 0 ? 0 : Infinity))
    const sweeps$ = interval(Math.min(idleMs / 2, maxSweepIntervalMs), scheduler).pipe(exhaustMap(() => this.#sweep$()))
    const timers$ = this.#alarms.next$().pipe(
      switchMap(() => this.#fireDueTimers$()),
      repeat(),
    )
    const quorumChecks$ = missingQuorum$(this.#answeredEarly, this, witnessIn(replicaSet), context).pipe(
      perform(() => context.onNoQuorum?.()),
    )
    const pauses$ = context.pauseDetector.pauses$.pipe(
      perform(() => {
        this.#versionAtPause = replica.version
      }),
    )
    this.#work = merge(sweeps$, timers$, quorumChecks$, pauses$).subscribe()
  }

  get hasOpenTurns(): boolean {
    return this.#openTurns.size > 0
  }

  get backupLagMs(): number {
    const [oldestTurn] = this.#openTurns
    return oldestTurn === undefined ? 0 : this.context.clock().wallMs - oldestTurn.nowMs
  }

  stop(): void {
    this.#isStopped = true
    this.#work.unsubscribe()
    if (this.context.prefersAvailability) this.#branchIfCutOff()
    for (const turn of this.#openTurns) this.#endTurn(turn, false)
  }

  /** Applies a batch unless it is a duplicate, and responds with its results. */
  run(batch: RequestOf<typeof runRpc>, respond: Respond<typeof runRpc>): void {
    const { replica, context } = this
    const last = replica.deduplicationRecords.get(batch.caller)?.deduplicationRecord
    if (last !== undefined && batch.number < last.number) return respond(inDoubt) // a late duplicate, for which no caller waits
    const turn = this.#beginTurn()
    const { caller, number, calls } = batch
    const json = number === last?.number ? last.results : turn.run(calls)
    const { written, used } = this.#finishTurn(turn)
    if (json === deferred) return this.#commit({ written }, () => this.#runLater(batch, respond), turn)
    const change = { written, used, deduplicationRecord: { caller, number, results: json } }
    const results = { kind: 'done', response: { branch: replica.branch, results: json } } as const
    this.#warnOfWeakBackup()
    if (context.waitForBackup || turn.hasSystemCommand || !this.#mayAnswerEarly()) {
      this.#commit(change, ({ kind }) => respond(kind === 'done' ? results : inDoubt), turn)
    } else {
      // If this owner is replaced, its open turns show that it has answered commands alone.
      if (context.prefersAvailability) this.#openTurns.add(turn)
      this.#commit(change, () => undefined, turn)
      respond(results)
      if (context.prefersAvailability && this.hasOpenTurns) this.#answeredEarly.next()
    }
  }

  /** The committed state of an entity after its due timers, and then its changes. */
  watch$(id: string): Observable<StateNotification> {
    const { replica } = this
    const changes$ = this.#committed.of$(id)
    const updates$: Observable<StateUpdate> = defer(() => {
      const turn = this.#beginTurn()
      const { record, isAnnouncing } = turn.fireTimers(id)
      // A read does not count as a use, or a list of all entities would keep the idle ones.
      const { written } = this.#finishTurn(turn)
      const next$ = isAnnouncing ? updates$ : changes$.pipe(startWith(record.state))
      return this.#whenCommitted$({ written }, turn).pipe(switchMap(() => next$))
    })
    // The first subscription keeps the entity from being evicted while the read waits for the backup.
    return merge(changes$.pipe(ignoreElements()), updates$).pipe(map((update) => ({ branch: replica.branch, update })))
  }

  /** Emits a page of ids, unless another owner has taken over. */
  ids$(afterId: string): Observable<IdsPage> {
    return defer(() => {
      const page = this.replica.idsAfter(afterId)
      return this.#whenCommitted$({}).pipe(map(() => page))
    })
  }

  /**
   * Even without `waitForBackup`, commands wait while the backup is behind, which bounds the changes in flight. Those of
   * lossy entities also wait after a pause, because only the backup knows whether another owner has taken over.
   */
  #mayAnswerEarly(): boolean {
    if (this.context.prefersAvailability) this.context.pauseDetector.check()
    return this.#uncommittedLength < fullBatchLength && this.#versionAtPause === undefined
  }

  /** A newer replica of the same branch would replace the commands that this owner has answered alone. Another branch is merged. */
  #branchIfCutOff(): void {
    const { random, placement, timeoutMs, onNoQuorum } = this.context
    if (this.backupLagMs < silentVoterMs) return
    this.replica.branch = newBranch(random)
    if (this.backupLagMs < voterTimeoutMsOf(timeoutMs)) return
    // A failed backup has usually crashed. If it has replaced this owner instead, the next failover finds that out.
    if (this.backup !== undefined && !placement.isGone(nameOf(this.backup))) onNoQuorum?.()
  }

  #runLater(batch: RequestOf<typeof runRpc>, respond: Respond<typeof runRpc>): void {
    this.context.scheduler.schedule(() => (this.#isStopped ? respond(refused) : this.run(batch, respond)))
  }

  #fireDueTimers$(): Observable<unknown> {
    const turn = this.#beginTurn()
    while (!turn.isFull && turn.activations.size < maxAlarmsPerTurn) {
      const id = this.#alarms.takeDue()
      if (id === undefined) break
      turn.fireTimers(id)
    }
    const { written = [] } = this.#finishTurn(turn)
    // The next timers wait for the backup, which bounds the changes in flight.
    if (written.length > 0 || this.#announcing.size > 0) return this.#commit$({ written }, turn)
    this.#endTurn(turn, false)
    return EMPTY
  }

  #beginTurn(): ShardTurn {
    const ownershipOf = (id: string) => ({ sinceMs: this.#sinceMs, isAnnouncing: this.#announcing.has(id) })
    return new ShardTurn(this.replica, ownershipOf, this.context)
  }

  #finishTurn(turn: ShardTurn): Pick<ShardChange, 'written' | 'used'> {
    const change = turn.finish()
    const { nowMs } = turn
    // Only events and timers need the end of a turn.
    let needsEnd = false
    for (const [id, { record, dueMs, isAnnouncing, timerWork }] of turn.activations) {
      needsEnd ||= record.events.length > 0 || isAnnouncing || timerWork > 0
      this.#alarms.set(id, Math.min(dueMs, nextRetryMs(record, nowMs)))
      if (record.events.length > 0) this.#withEvents.add(id)
      else this.#withEvents.delete(id)
      if (isAnnouncing && !this.#announcing.has(id)) this.#announcing.set(id, turn)
    }
    if (needsEnd) this.#openTurns.add(turn)
    return change
  }

  /** After a stop, no turn counts as committed, so the next owner delivers its events. */
  #endTurn(turn: ShardTurn, isCommitted: boolean): void {
    const wasOpen = this.#openTurns.delete(turn)
    if (!wasOpen) return
    for (const [id, activation] of turn.activations) {
      if (this.#announcing.get(id) === turn) this.#announcing.delete(id)
      activation.end(isCommitted)
    }
  }

  /** Applies a change at once, and sends it to the backup. The answers keep the order of the changes. */
  #commit(whole: ShardChange, respond: Respond<typeof appendRpc>, turn?: ShardTurn): void {
    if (this.#isStopped) {
      if (turn !== undefined) this.#endTurn(turn, false)
      return respond(refused)
    }
    const { shard, replica, backup, context } = this
    const change = replica.asPatches(whole)
    replica.apply(whole, context.scheduler.now())
    const { epoch, version } = replica
    const length = lengthOf(whole)
    this.#uncommittedLength += length
    const takeAnswer: Respond<typeof appendRpc> = (answer) => {
      this.#uncommittedLength -= length
      if (answer.kind === 'done' && version > (this.#versionAtPause ?? Infinity)) this.#versionAtPause = undefined
      if (answer.kind === 'done') this.#publish(change)
      else if (!this.#isStopped) this.resign()
      if (turn !== undefined) this.#endTurn(turn, answer.kind === 'done')
      respond(answer)
    }
    if (backup === undefined) return takeAnswer(done)
    const request = { shard, epoch, version, change }
    const collectMs = context.waitForBackup ? 0 : lateBackupMs
    context.rpcs.ask(backup, appendRpc, request, takeAnswer, { length, collectMs })
  }

  #commit$(change: ShardChange, turn?: ShardTurn): Observable<Answer> {
    return bindCallback((respond: Respond<typeof appendRpc>) => this.#commit(change, respond, turn))()
  }

  /** Emits if the backup takes the change. Even for an empty change, that proves that this process is still the owner. */
  #whenCommitted$(change: ShardChange, turn?: ShardTurn): Observable<unknown> {
    return this.#commit$(change, turn).pipe(filter(({ kind }) => kind === 'done'))
  }

  #publish({ written = [] }: ShardChange<StateUpdate>): void {
    for (const { id, state } of written) if (state !== undefined) this.#committed.next(id, state)
  }

  /** Sweeps in small parts, one in each turn of the event loop. */
  #sweep$(): Observable<unknown> {
    for (const id of this.#withEvents) this.#alarms.set(id, 0)
    const part$ = defer(() => {
      const change = sweepOf(this.replica, (id) => this.#committed.isObserved(id), this.context)
      if (change === undefined) return of({ hasMore: false })
      return this.#commit$(change).pipe(map(({ kind }) => ({ hasMore: kind === 'done' })))
    })
    return part$.pipe(
      observeOn(this.context.scheduler),
      repeat(),
      takeWhile(({ hasMore }) => hasMore),
    )
  }

  #warnOfWeakBackup(): void {
    const { placement, reports } = this.context
    if (this.backup === undefined)
      reports.noteOnlyCopy('entities-no-backup', 'they have no backup, because no other process can hold one')
    else if (placement.lacksZones && placement.candidates.length > 1)
      reports.warn(
        'entities-no-backup',
        'all processes that hold them are in one zone, so its loss takes both replicas',
      )
  }
}

const lengthOf = ({ written = [], deduplicationRecord }: ShardChange): number => {
  let length = deduplicationRecord?.results.length ?? 0
  for (const { id, state, events, usedKeys } of written)
    length +=
      id.length + (state?.length ?? 0) + lengthOfEvents(events?.added ?? []) + lengthOfKeys(usedKeys?.written ?? [])
  return length
}
