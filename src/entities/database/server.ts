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
import { refused } from '../cluster/rpcs.js'
import type { DatabaseTopics, Submission, SubmitResponse } from './rpcs.js'
import { ownerIn, shardOf } from '../cluster/replica-set.js'
import type { Database } from './database.js'
import { Deliveries } from './deliveries.js'
import type { Transaction } from './transaction.js'
import { noRow, type Row } from './row.js'
import { type Job, type LookResponse, newCacheEntry, type CacheEntry } from './cache-entry.js'
import type { TurnListener } from './turn.js'
import { loneTurns, sharedTurns, TurnQueue } from './turn-queue.js'

type Sighting = DatabaseTopics['follow']['response']

const tickMs = 1000
const maxSweepIntervalMs = 30_000

/**
 * The serving side of a process. It serves any entity that it is asked for, because the store decides between processes. Being the owner
 * only means that the callers try this process first, so its cached rows are usually current.
 */
export class Server implements TurnListener {
  readonly #slots = new Map<string, CacheEntry>()
  /** The entities that have a job, or are in a turn. */
  readonly #busy = new Set<CacheEntry>()
  readonly #shared: TurnQueue
  readonly #lone: TurnQueue
  readonly #deliveries: Deliveries
  readonly #alarms: Alarms
  readonly #sightings = new KeyedSubject<Sighting>()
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
    context.bundles.answer({
      submit: (batch, respond) => this.#submit(batch, respond),
      wake: (id, respond) => this.#wake(id, respond),
    })
    context.messages.answerStream('follow', (id) => defer(() => (this.#canServe ? this.#follow$(id) : EMPTY)))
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

  /** Takes no further job or event. */
  retire(): void {
    this.#isRetired = true
    this.#deliveries.close()
    this.#retired.next()
  }

  confirmed(slot: CacheEntry, row: Row, draft: Transaction): void {
    const { id, shownState } = slot
    slot.shownState = row.state
    if (this.#sightings.isObserved(id) && row.state !== shownState)
      this.#sightings.next(id, { kind: 'state', update: updateBetween(shownState, row.state) })
    if (!this.#isRetired) this.#deliveries.take(slot, row, draft)
    this.#alarms.set(id, row.dueMs ?? Infinity)
  }

  released(slot: CacheEntry): void {
    if (slot.jobs.length > 0) return this.#enqueue(slot)
    this.#busy.delete(slot)
    this.#forgetIfUseless(slot)
    if (this.#busy.size === 0) this.#changed.next()
  }

  get #canServe(): boolean {
    return !this.#isRetired && this.context.placement.isSelfLive
  }

  #submit(batch: Submission, respond: Respond<'submit'>): void {
    if (!this.#canServe) return respond(refused)
    const slot = this.#use(batch.id)
    // A bundle is answered as a whole, so this batch would delay the others of its bundle.
    if (slot.suspectIn !== undefined && !batch.isSuspect)
      return respond({ kind: 'done', response: { kind: 'suspect' } })
    if (batch.isSuspect) slot.suspectIn ??= 'load'
    if (batch.isSuspect && this.#shared.remove(slot)) this.#lone.add(slot)
    slot.hasHadBatch = true
    this.#add(slot, batch, (response) => respond({ kind: 'done', response: response as SubmitResponse }))
  }

  #wake(id: string, respond: Respond<'wake'>): void {
    if (!this.#canServe) return respond(refused)
    this.#look(this.#use(id), (response) =>
      respond(response.kind === 'seen' ? { kind: 'done', response: { wasDue: response.wasDue } } : refused),
    )
  }

  /** The confirmed state of an entity after its due timers, and then its changes. */
  #follow$(id: string): Observable<Sighting> {
    const slot = this.#use(id)
    const looked$ = new Observable<LookResponse>((subscriber) =>
      this.#look(slot, (response) => subscriber.next(response)),
    )
    const whole = (): Sighting => ({ kind: 'state', update: slot.shownState })
    return looked$.pipe(
      switchMap((response) =>
        response.kind === 'seen' ? this.#sightings.of$(id).pipe(startWith(whole())) : of(response),
      ),
      takeWhile(({ kind }) => kind === 'state', true),
      takeUntil(this.#retired),
      finalize(() => this.#forgetIfUseless(slot)),
    )
  }

  #use(id: string): CacheEntry {
    const slot = this.#slots.get(id) ?? newCacheEntry(id)
    this.#slots.set(id, slot)
    slot.usedMs = this.context.scheduler.now()
    return slot
  }

  #look(slot: CacheEntry, respond: (response: LookResponse) => void = () => undefined): void {
    this.#add(slot, undefined, (response) => respond(response as LookResponse))
  }

  #add(slot: CacheEntry, batch: Job['batch'], respond: Job['respond']): void {
    slot.jobs.push({ batch, respond, sinceMs: this.context.scheduler.now(), conflicts: 0 })
    if (this.#busy.has(slot)) return
    this.#busy.add(slot)
    this.#enqueue(slot)
  }

  #enqueue(slot: CacheEntry): void {
    const queue = slot.suspectIn === undefined ? this.#shared : this.#lone
    queue.add(slot)
  }

  /** The owner fires a timer on time. Without it, the timer waits for the next poll. */
  #wakeDue(): void {
    for (let id = this.#alarms.takeDue(); id !== undefined; id = this.#alarms.takeDue())
      if (this.#canServe && this.#isOwnerOf(id)) this.#look(this.#use(id))
  }

  #tick(): void {
    this.#shared.expire()
    this.#lone.expire()
    for (const slot of this.#deliveries.unsaved) if (!this.#busy.has(slot)) this.#look(slot)
    for (const id of this.#sightings.keys()) this.#refresh(this.#use(id))
    this.#changed.next()
  }

  /** Another process may have changed a watched row. If this process cannot tell, the subscribers must turn to another. */
  #refresh(slot: CacheEntry): void {
    this.#look(slot, (response) => {
      if (response.kind === 'store-failed') this.#sightings.next(slot.id, response)
    })
  }

  /** Frees memory, and changes no row. A former owner thereby also stops repeating an event whose handler fails. */
  #sweep(): void {
    const { scheduler, idleMs, timeoutMs } = this.context
    const nowMs = scheduler.now()
    for (const slot of this.#slots.values()) {
      const { id, usedMs } = slot
      if (this.#busy.has(slot) || this.#sightings.isObserved(id)) continue
      const isIdle = nowMs - usedMs >= idleMs && !this.#deliveries.has(id)
      if (isIdle || (nowMs - usedMs > timeoutMs && !this.#isOwnerOf(id))) this.#forget(slot)
    }
  }

  /** Otherwise a read of each entity would leave the whole table in memory. */
  #forgetIfUseless(slot: CacheEntry): void {
    const { id, row, hasHadBatch, suspectIn } = slot
    if (this.#slots.get(id) !== slot || this.#busy.has(slot) || suspectIn !== undefined) return
    if (this.#sightings.isObserved(id) || this.#deliveries.has(id)) return
    if (row === noRow || (!hasHadBatch && (row?.dueMs ?? null) === null)) this.#forget(slot)
  }

  #forget(slot: CacheEntry): void {
    this.#slots.delete(slot.id)
    this.#deliveries.drop(slot)
    this.#alarms.set(slot.id, Infinity)
  }

  #isOwnerOf(id: string): boolean {
    const { placement } = this.context
    return ownerIn(placement.teamOf(shardOf(id))) === placement.self
  }
}
