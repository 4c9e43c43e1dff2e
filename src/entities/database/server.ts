import {
  defer,
  EMPTY,
  finalize,
  interval,
  merge,
  Observable,
  of,
  repeat,
  startWith,
  Subject,
  switchMap,
  takeUntil,
  takeWhile,
} from 'rxjs'
import { KeyedSubject } from '../../core/lib/keyed-subject.js'
import { perform } from '../../core/lib/operators.js'
import type { EntitiesContext } from '../context.js'
import { Alarms } from '../runtime/alarms.js'
import type { Respond } from '../cluster/rpc-batcher.js'
import { updateBetween } from '../runtime/patches.js'
import { refused, type ResponseOf } from '../cluster/rpcs.js'
import { ownerIn, shardOf } from '../cluster/replica-set.js'
import type { Database } from './database.js'
import { Deliveries } from './deliveries.js'
import type { Transaction } from './transaction.js'
import { noRow, type Row } from './row.js'
import { type TurnRequest, type ReadResponse, newCacheEntry, type CacheEntry } from './cache-entry.js'
import type { TurnListener } from './turn.js'
import { loneTurns, sharedTurns, TurnQueue } from './turn-queue.js'
import { followTopic, submitRpc, wakeRpc, type Submission, type SubmitResponse } from './rpcs.js'

type Notification = ResponseOf<typeof followTopic>

const tickMs = 1000
const maxSweepIntervalMs = 30_000

/**
 * Runs commands, reads and timers against the rows of the store. It serves any entity that it is asked for, because
 * compare-and-set makes that safe. Ownership only means that callers try this process first, so its cached rows are
 * usually current.
 */
export class Server implements TurnListener {
  readonly #entries = new Map<string, CacheEntry>()
  /** The entities that have a request, or are in a turn. */
  readonly #busy = new Set<CacheEntry>()
  readonly #shared: TurnQueue
  readonly #lone: TurnQueue
  readonly #deliveries: Deliveries
  readonly #alarms: Alarms
  readonly #notifications = new KeyedSubject<Notification>()
  readonly #changed = new Subject<void>()
  readonly #retired = new Subject<void>()
  #isRetired = false

  /** Emits when `isIdle` may have changed. */
  readonly changed$ = this.#changed.asObservable()

  constructor(
    database: Database,
    private readonly context: EntitiesContext,
  ) {
    this.#shared = new TurnQueue(sharedTurns, database, this, context)
    this.#lone = new TurnQueue(loneTurns, database, this, context)
    this.#deliveries = new Deliveries(context)
    this.#alarms = new Alarms(context)
    context.rpcs.answer(submitRpc, (batch, respond) => this.#submit(batch, respond))
    context.rpcs.answer(wakeRpc, (id, respond) => this.#wake(id, respond))
    context.messages.answerStream(followTopic, (id) => defer(() => (this.#canServe ? this.#follow$(id) : EMPTY)))
  }

  /** Whether this process could end without delaying a command or repeating an event. */
  get isIdle(): boolean {
    return this.#busy.size === 0 && !this.#deliveries.hasRecentEvents
  }

  work$(): Observable<never> {
    const { scheduler, idleMs } = this.context
    return merge(
      this.#shared.work$(),
      this.#lone.work$(),
      this.#alarms.next$().pipe(
        perform(() => this.#wakeDue()),
        repeat(),
      ),
      interval(tickMs, scheduler).pipe(perform(() => this.#tick())),
      interval(Math.max(tickMs, Math.min(idleMs, maxSweepIntervalMs)), scheduler).pipe(perform(() => this.#sweep())),
    )
  }

  /** Takes no further request or event. */
  retire(): void {
    this.#isRetired = true
    this.#deliveries.close()
    this.#retired.next()
  }

  committed(entry: CacheEntry, row: Row, transaction: Transaction): void {
    const { id, publishedState } = entry
    entry.publishedState = row.record.state
    if (this.#notifications.isObserved(id) && row.record.state !== publishedState)
      this.#notifications.next(id, { kind: 'state', update: updateBetween(publishedState, row.record.state) })
    if (!this.#isRetired) this.#deliveries.take(entry, row, transaction)
    this.#alarms.set(id, row.dueMs ?? Infinity)
  }

  turnEnded(entry: CacheEntry): void {
    if (entry.requests.length > 0) return this.#enqueue(entry)
    this.#busy.delete(entry)
    this.#forgetIfUseless(entry)
    if (this.#busy.size === 0) this.#changed.next()
  }

  get #canServe(): boolean {
    return !this.#isRetired && this.context.placement.isSelfLive
  }

  #submit(batch: Submission, respond: Respond<typeof submitRpc>): void {
    if (!this.#canServe) return respond(refused)
    const entry = this.#use(batch.id)
    // Batched RPCs share one response, so a row that hangs would delay the other entities in it.
    if (entry.suspectIn !== undefined && !batch.isSuspect)
      return respond({ kind: 'done', response: { kind: 'suspect' } })
    if (batch.isSuspect) entry.suspectIn ??= 'load'
    if (batch.isSuspect && this.#shared.remove(entry)) this.#lone.add(entry)
    entry.hasHadCommand = true
    this.#add(entry, batch, (response) => respond({ kind: 'done', response: response as SubmitResponse }))
  }

  #wake(id: string, respond: Respond<typeof wakeRpc>): void {
    if (!this.#canServe) return respond(refused)
    this.#read(this.#use(id), (response) =>
      respond(response.kind === 'read' ? { kind: 'done', response: { wasDue: response.wasDue } } : refused),
    )
  }

  /** The committed state of an entity after its due timers, and then its changes. */
  #follow$(id: string): Observable<Notification> {
    const entry = this.#use(id)
    const read$ = new Observable<ReadResponse>((subscriber) =>
      this.#read(entry, (response) => subscriber.next(response)),
    )
    const whole = (): Notification => ({ kind: 'state', update: entry.publishedState })
    return read$.pipe(
      switchMap((response) =>
        response.kind === 'read' ? this.#notifications.of$(id).pipe(startWith(whole())) : of(response),
      ),
      takeWhile(({ kind }) => kind === 'state', true),
      takeUntil(this.#retired),
      finalize(() => this.#forgetIfUseless(entry)),
    )
  }

  #use(id: string): CacheEntry {
    const entry = this.#entries.get(id) ?? newCacheEntry(id)
    this.#entries.set(id, entry)
    entry.usedMs = this.context.scheduler.now()
    return entry
  }

  #read(entry: CacheEntry, respond: (response: ReadResponse) => void = () => undefined): void {
    this.#add(entry, undefined, (response) => respond(response as ReadResponse))
  }

  #add(entry: CacheEntry, batch: TurnRequest['batch'], respond: TurnRequest['respond']): void {
    entry.requests.push({ batch, respond, sinceMs: this.context.scheduler.now(), conflicts: 0 })
    if (this.#busy.has(entry)) return
    this.#busy.add(entry)
    this.#enqueue(entry)
  }

  #enqueue(entry: CacheEntry): void {
    const queue = entry.suspectIn === undefined ? this.#shared : this.#lone
    queue.add(entry)
  }

  /** Alarms make the timers of cached rows punctual. All other timers wait for the next poll. */
  #wakeDue(): void {
    for (let id = this.#alarms.takeDue(); id !== undefined; id = this.#alarms.takeDue())
      if (this.#canServe && this.#isOwnerOf(id)) this.#read(this.#use(id))
  }

  #tick(): void {
    this.#shared.expire()
    this.#lone.expire()
    for (const entry of this.#deliveries.unsaved) if (!this.#busy.has(entry)) this.#read(entry)
    for (const id of this.#notifications.keys()) this.#refresh(this.#use(id))
    this.#changed.next()
  }

  /**
   * Reloads a watched row, which another process may have changed. After a failure, the subscribers switch to a
   * substitute.
   */
  #refresh(entry: CacheEntry): void {
    this.#read(entry, (response) => {
      if (response.kind === 'store-failed') this.#notifications.next(entry.id, response)
    })
  }

  /** Frees memory, and changes no row. A former owner thereby also stops repeating an event whose handler fails. */
  #sweep(): void {
    const { scheduler, idleMs, timeoutMs } = this.context
    const nowMs = scheduler.now()
    for (const entry of this.#entries.values()) {
      const { id, usedMs } = entry
      if (this.#busy.has(entry) || this.#notifications.isObserved(id)) continue
      const isIdle = nowMs - usedMs >= idleMs && !this.#deliveries.has(id)
      if (isIdle || (nowMs - usedMs > timeoutMs && !this.#isOwnerOf(id))) this.#forget(entry)
    }
  }

  /** Evicts an entry that no command has used. Otherwise a scan of all entities would leave the whole table in memory. */
  #forgetIfUseless(entry: CacheEntry): void {
    const { id, row, hasHadCommand, suspectIn } = entry
    if (this.#entries.get(id) !== entry || this.#busy.has(entry) || suspectIn !== undefined) return
    if (this.#notifications.isObserved(id) || this.#deliveries.has(id)) return
    if (row === noRow || (!hasHadCommand && (row?.dueMs ?? null) === null)) this.#forget(entry)
  }

  #forget(entry: CacheEntry): void {
    this.#entries.delete(entry.id)
    this.#deliveries.drop(entry)
    this.#alarms.set(entry.id, Infinity)
  }

  #isOwnerOf(id: string): boolean {
    const { placement } = this.context
    return ownerIn(placement.replicaSetOf(shardOf(id))) === placement.self
  }
}
