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
import { tickMs } from '../../../lib/pure/clock.js'
import { KeyedSubject } from '../../../lib/pure/keyed-subject.js'
import { perform } from '../../../lib/pure/operators.js'
import { Alarms } from '../../common/alarms.js'
import type { EntitiesContext } from '../context.js'
import type { Respond } from '../cluster/rpc-batcher.js'
import { updateBetween } from '../cluster/patches.js'
import {
  followTopic,
  refused,
  type RequestOf,
  type ResponseOf,
  type Submission,
  type SubmitResponse,
  submitRpc,
  wakeRpc,
} from '../cluster/rpcs.js'
import type { Database } from '../rows/database.js'
import { isClaimQueue, noRow, type Row } from '../rows/row.js'
import { CacheEntry, type ReadResponse, type TurnRequest, type TurnResponse } from './cache-entry.js'
import type { TurnListener } from './turn.js'
import { loneTurns, sharedTurns, TurnQueue } from './turn-queue.js'
import { isRetryMisdated, nextRetryMs } from '../runtime/outbox/events.js'
import type { SystemCommand } from '../runtime/system-commands.js'

type Notification = ResponseOf<typeof followTopic>

/** A row that is due within this time stays cached for its alarm, even without a command. */
const dueSoonMs = 60_000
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
    this.#alarms = new Alarms(context)
    context.rpcs.answer(submitRpc, (batch, respond) => this.#submit(batch, respond))
    context.rpcs.answer(wakeRpc, (request, respond) => this.#wake(request, respond))
    context.messages.answerStream(followTopic, (id) => defer(() => (this.#canServe ? this.#follow$(id) : EMPTY)))
  }

  /** Whether no turn is running or waiting. */
  get isIdle(): boolean {
    return this.#busy.size === 0
  }

  work$(ticks$: Observable<unknown>): Observable<never> {
    const { scheduler, idleMs } = this.context
    return merge(
      this.#shared.work$(),
      this.#lone.work$(),
      this.#alarms.next$().pipe(
        perform(() => this.#wakeDue()),
        repeat(),
      ),
      ticks$.pipe(perform(() => this.#tick())),
      interval(Math.max(tickMs, Math.min(idleMs, maxSweepIntervalMs)), scheduler).pipe(perform(() => this.#sweep())),
    )
  }

  /** Takes no further request. */
  retire(): void {
    this.#isRetired = true
    this.#retired.next()
  }

  /** A shortcut for an idempotent system command. If this process is not the owner or fails to commit, it uses `fallback$`. */
  sendLocally$(id: string, command: SystemCommand, fallback$: Observable<unknown>): Observable<unknown> {
    return new Observable((subscriber) => {
      if (!this.#canServe || !this.context.placement.isOwnerOf(id)) return fallback$.subscribe(subscriber)
      const respond = (response: TurnResponse): void => {
        if (response.kind !== 'results') return subscriber.add(fallback$.subscribe(subscriber))
        const [{ reply }] = JSON.parse(response.results) as [{ reply?: unknown }]
        subscriber.next(reply)
        subscriber.complete()
      }
      return this.#add(this.#use(id), undefined, respond, command)
    })
  }

  committed(entry: CacheEntry, row: Row, nowMs: number): void {
    const { id, publishedState } = entry
    entry.publishedState = row.record.state
    if (this.#notifications.isObserved(id) && row.record.state !== publishedState)
      this.#notifications.next(id, { kind: 'state', update: updateBetween(publishedState, row.record.state) })
    this.#alarms.set(id, Math.min(row.dueMs ?? Infinity, nextRetryMs(row.record, nowMs)))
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
    if (entry.failingIn !== undefined && !batch.isFailingRow)
      return respond({ kind: 'done', response: { kind: 'failing-row' } })
    if (batch.isFailingRow) entry.failingIn ??= 'load'
    if (batch.isFailingRow && this.#shared.remove(entry)) this.#lone.add(entry)
    this.#add(entry, batch, (response) => respond({ kind: 'done', response: response as SubmitResponse }))
  }

  #wake({ id, eventKind }: RequestOf<typeof wakeRpc>, respond: Respond<typeof wakeRpc>): void {
    if (!this.#canServe) return respond(refused)
    if (eventKind !== null && this.#queueEvent(id, eventKind)) return respond({ kind: 'done', response: 'queued' })
    const entry = this.#use(id)
    const { savedRow, backoff } = entry
    if (backoff !== undefined && this.context.scheduler.now() < backoff.untilMs)
      return respond({ kind: 'done', response: 'stuck' })
    this.#read(entry, (result) => {
      const response = entry.savedRow === savedRow ? 'stuck' : 'served'
      // A substitute would get the same permanent refusal.
      respond(result.kind === 'read' || result.isPermanent ? { kind: 'done', response } : refused)
    })
  }

  /** Returns whether a due event has to wait, so that loading its row would be useless. */
  #queueEvent(id: string, kind: string): boolean {
    if (isClaimQueue(kind)) return this.#isClaimedHere(this.#entries.get(id))
    const { relay, timers } = this.context
    const candidate = { id, kind, crashes: 0 }
    // The notice of a quarantined timer has the timer's name as its kind, and needs no handler.
    if (!timers.has(kind) && !relay.capacity.checkHandler(candidate)) return true
    if (relay.capacity.hasRoomFor(candidate)) return false
    relay.capacity.enqueue(candidate)
    return true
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
    const entry = this.#entries.get(id) ?? new CacheEntry(id)
    this.#entries.set(id, entry)
    entry.usedMs = this.context.scheduler.now()
    return entry
  }

  #read(entry: CacheEntry, respond: (response: ReadResponse) => void = () => undefined): void {
    this.#add(entry, undefined, (response) => respond(response as ReadResponse))
  }

  #add(
    entry: CacheEntry,
    batch: TurnRequest['batch'],
    respond: TurnRequest['respond'],
    localCommand?: SystemCommand,
  ): void {
    entry.requests.push({ batch, localCommand, respond, sinceMs: this.context.scheduler.now(), conflicts: 0 })
    if (this.#busy.has(entry)) return
    this.#busy.add(entry)
    this.#enqueue(entry)
  }

  #enqueue(entry: CacheEntry): void {
    const queue = entry.failingIn === undefined ? this.#shared : this.#lone
    queue.add(entry)
  }

  /** Alarms make the timers of cached rows punctual. All other timers wait for the next poll. */
  #wakeDue(): void {
    for (let id = this.#alarms.takeDue(); id !== undefined; id = this.#alarms.takeDue())
      if (this.#canServe && this.context.placement.isOwnerOf(id)) this.#read(this.#use(id))
  }

  #tick(): void {
    this.#shared.expire()
    this.#lone.expire()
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

  /** Evicts the entries that are idle, or whose entities have moved to another owner. */
  #sweep(): void {
    const { scheduler, idleMs, timeoutMs, clock, retry } = this.context
    const nowMs = scheduler.now()
    for (const entry of this.#entries.values()) {
      const { id, usedMs, row = noRow } = entry
      // Neither an alarm nor a poll would find this row in time.
      if (this.#canServe && isRetryMisdated(row.record, clock().wallMs, retry)) this.#read(entry)
      if (this.#busy.has(entry) || this.#notifications.isObserved(id)) continue
      if (this.#isClaimedHere(entry)) continue
      if (nowMs - usedMs >= idleMs || (nowMs - usedMs > timeoutMs && !this.context.placement.isOwnerOf(id)))
        this.#forget(entry)
    }
  }

  /** Evicts an entry that no command has used. Otherwise a scan of all entities would leave the whole table in memory. */
  #forgetIfUseless(entry: CacheEntry): void {
    const { id, row, hasHadCommand, failingIn } = entry
    if (this.#entries.get(id) !== entry || this.#busy.has(entry) || failingIn !== undefined) return
    if (this.#notifications.isObserved(id) || this.#isClaimedHere(entry)) return
    const isDueSoon = (): boolean => (row?.dueMs ?? Infinity) <= this.context.clock().wallMs + dueSoonMs
    if (row === noRow || (!hasHadCommand && !isDueSoon())) this.#forget(entry)
  }

  #forget(entry: CacheEntry): void {
    this.#entries.delete(entry.id)
    this.#alarms.set(entry.id, Infinity)
  }

  #isClaimedHere(entry: CacheEntry | undefined): boolean {
    return this.context.relay.holds(entry?.row?.record.delivery.claim?.id)
  }
}
