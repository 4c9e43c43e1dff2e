import * as t from 'io-ts'
import { catchError, defer, EMPTY, type Observable, repeat, Subject, Subscription, switchMap, take, timer } from 'rxjs'
import { type Emit, handle } from '../../../../lib/pure/operators.js'
import type { Answer, Topic } from '../../cluster/rpcs.js'
import type { Claim, EntityRecord } from '../record.js'
import { isQuarantined } from './attempt.js'
import { Capacity } from './capacity.js'
import { Delivery, type DeliveryHost } from './delivery.js'
import type { RuntimeContext } from '../context.js'
import { isRetryMisdated } from './events.js'
import type { ClaimEnd } from './progress.js'
import { StartQueue } from './start-queue.js'

/** The successes of fast handlers are collected for this long. A commit for each would cost more than the handlers. */
const collectMs = 1000

/** Whether a process may start handlers. */
export type RelayMode =
  | { readonly kind: 'paused' }
  | { readonly kind: 'ready' }
  /** A draining process is checking whether it has a successor. It starts no handler, and must not exit yet. */
  | { readonly kind: 'maybe-last' }
  /** The last process is draining. Its handlers should end before `deadlineMs`, a time of the scheduler. */
  | { readonly kind: 'last'; readonly deadlineMs: number }

/**
 * Delivers the events of one entity type from their outboxes to the handlers of this process. An
 * event starts only under a committed claim, and a record has at most one claim. So no event runs twice unless its
 * handler fails or its runner is lost. docs/internals/how-events-are-delivered.md has the rules.
 */
export class OutboxRelay implements DeliveryHost {
  readonly capacity: Capacity
  readonly starts: StartQueue
  /** The claims of this process, by their ids. */
  readonly #deliveries = new Map<string, Delivery>()
  /** The checks of the other claims that this process has found in records, by their ids. */
  readonly #checks = new Map<string, Subscription>()
  readonly #changed = new Subject<void>()
  #mode: RelayMode = { kind: 'paused' }
  /** The longest attempt that has ended since this process began to drain. */
  #longestAttemptMs = 0
  #flushTimer = Subscription.EMPTY

  /** Emits when `isIdle` may have changed. */
  readonly changed$ = this.#changed.asObservable()

  constructor(private readonly context: RuntimeContext) {
    this.starts = new StartQueue(context.scheduler)
    this.capacity = new Capacity(context, () => this.isOpen)
    context.rpcs.answer(holdsClaimRpc, (claimId, respond) => respond({ kind: 'done', response: this.holds(claimId) }))
  }

  /** The last process starts no handler that its exit would probably cut off, because that event would run again. */
  get isOpen(): boolean {
    const mode = this.#mode
    if (mode.kind !== 'last') return mode.kind === 'ready'
    return this.context.scheduler.now() + this.#longestAttemptMs < mode.deadlineMs
  }

  get isDraining(): boolean {
    return this.#mode.kind === 'last'
  }

  /** Whether no handler runs, all outcomes are committed, and this process waits for no claim that it could take over. */
  get isIdle(): boolean {
    if (this.#mode.kind === 'maybe-last') return false
    return this.#deliveries.size === 0 && (this.#checks.size === 0 || !this.isOpen)
  }

  /** Since when the oldest claimed event has been due, in Unix ms, or `Infinity`. */
  get oldestDueMs(): number {
    return [...this.#deliveries.values()].reduce((oldest, { dueMs }) => Math.min(oldest, dueMs), Infinity)
  }

  holds(claimId: string | undefined): boolean {
    return claimId !== undefined && this.#deliveries.has(claimId)
  }

  /** Call this after each change of the node's status or of the placement. It releases the entities that have moved. */
  setMode(mode: RelayMode): void {
    this.#mode = mode
    for (const delivery of this.#deliveries.values()) {
      if (!this.isOpen || !this.context.placement.isOwnerOf(delivery.id)) delivery.stop()
      else if (this.isDraining) delivery.flush()
    }
    this.capacity.resume()
    this.#changed.next()
  }

  /**
   * Returns a new claim if this process should deliver the events of a record. The caller adds it to the record, and
   * then calls `committed` or `cancel`. An entity for which there is no room is woken later.
   */
  tryClaim(id: string, record: EntityRecord, nowMs: number): Claim | undefined {
    const { capacity, context } = this
    const { claim, retryAtMs = 0, crashes = 0 } = record.delivery
    const [event] = record.events
    if (claim !== undefined && !isLeasedByOtherCluster(claim, nowMs, context)) this.#check(id, claim, record)
    if (claim !== undefined || event === undefined) return undefined
    if (retryAtMs > nowMs && !isRetryMisdated(record, nowMs, context.retry)) return undefined
    const candidate = { id, kind: event.kind, crashes }
    if (!isQuarantined(event, crashes) && !capacity.checkHandler(candidate)) return undefined
    const permit = capacity.tryAcquire(candidate)
    if (permit === undefined) {
      capacity.enqueue(candidate)
      return undefined
    }
    const claimId = context.newKey()
    this.#add(claimId, new Delivery(id, claimId, permit, this, context))
    const { placement, guestCluster } = context
    return { id: claimId, runner: placement.self, atMs: Math.floor(nowMs), ...(guestCluster && { guestCluster }) }
  }

  /** Takes a record that this process has committed. A record that it has only read may not be durable. */
  committed(record: EntityRecord): void {
    const { claim } = record.delivery
    if (claim !== undefined) this.#deliveries.get(claim.id)?.update(record)
  }

  /** Forgets a claim unless `committed` has seen it. If it was written after all, a later check releases it. */
  cancel(claim: Claim): void {
    const delivery = this.#deliveries.get(claim.id)
    if (delivery?.isPending === true) delivery.lifetime.unsubscribe()
  }

  flushLater(): void {
    if (!this.#flushTimer.closed) return
    this.#flushTimer = timer(collectMs, this.context.scheduler).subscribe(() => {
      for (const delivery of this.#deliveries.values()) delivery.flush()
    })
  }

  attemptEnded(durationMs: number): void {
    if (this.isDraining) this.#longestAttemptMs = Math.max(this.#longestAttemptMs, durationMs)
  }

  /** After a pause or a partition, the owners may have given all claims of this process to other runners. */
  claimInDoubt(): void {
    for (const delivery of this.#deliveries.values()) delivery.stop()
  }

  /** Aborts the running handlers. The next owners will find that this runner is lost. */
  close(): void {
    this.#flushTimer.unsubscribe()
    this.#mode = { kind: 'paused' }
    for (const { lifetime } of this.#deliveries.values()) lifetime.unsubscribe()
    for (const check of this.#checks.values()) check.unsubscribe()
  }

  #add(claimId: string, delivery: Delivery): void {
    this.#deliveries.set(claimId, delivery)
    delivery.lifetime.add(() => {
      this.#deliveries.delete(claimId)
      this.#changed.next()
    })
    this.#changed.next()
  }

  #isDelivering(id: string): boolean {
    return [...this.#deliveries.values()].some((delivery) => delivery.id === id && !delivery.isPending)
  }

  /** A runner normally releases its claim itself. The command of this check then changes nothing. */
  #check(id: string, claim: Claim, { events, delivery }: EntityRecord): void {
    if (this.holds(claim.id) || this.#checks.has(claim.id)) return
    const check = new Subscription(() => {
      this.#checks.delete(claim.id)
      this.#changed.next()
    })
    // The two sides of a partition can share a database. If they kept revoking each other's claims, a slow event
    // would be quarantined before its first attempt ends. So the side that has lost its claim waits.
    const mayBePoison = (events[0]?.sequence ?? Infinity) <= (delivery.poisonUpTo ?? 0)
    const wasOwnClaimRevoked = mayBePoison && this.#isDelivering(id)
    const mayBeCutOff = (): boolean => wasOwnClaimRevoked && !this.isDraining
    const released$ = endOfClaim$(claim, mayBeCutOff, this.context).pipe(
      switchMap((end) => this.context.send$(id, { kind: 'progress', progress: { claimId: claim.id, end } })),
      catchError(() => EMPTY), // The next turn of the entity checks again.
    )
    this.#checks.set(claim.id, check)
    check.add(released$.subscribe({ complete: () => check.unsubscribe() }))
  }
}

/** Asks a runner whether it holds the claim with this id. After `false`, it will never start an event under that claim. */
const holdsClaimRpc = { name: 'holdsClaim', request: t.string, response: t.boolean } satisfies Topic

const askEveryMs = 500
/** A runner that this node does not know may have just joined, or may have ended before this node started. */
const maxSilenceMs = 3000
/** The length of a lease, in handler timeouts. It is long because a claimed event may wait behind 1,000 others. */
const leaseTimeouts = 30

/**
 * A runner in another cluster cannot be asked, so its claim is a lease. If that runner crashes, its own peers release the
 * claim. An event waits for the end of the lease only if that whole cluster is lost.
 */
const isLeasedByOtherCluster = (claim: Claim, nowMs: number, context: RuntimeContext): boolean =>
  claim.guestCluster !== context.guestCluster && nowMs < claim.atMs + leaseTimeouts * context.handlerTimeoutMs

/**
 * Asks the runner until it no longer holds the claim or is lost. Then it emits how the claim has ended.
 *
 * @param mayBeCutOff Whether the runner probably works although it does not answer. It then gets the time for one attempt.
 */
const endOfClaim$ = (
  { id, runner }: Claim,
  mayBeCutOff: () => boolean,
  context: RuntimeContext,
): Observable<ClaimEnd> =>
  defer(() => {
    const { rpcs, placement, scheduler, handlerTimeoutMs } = context
    const isLostAfter = (silenceMs: number): boolean =>
      mayBeCutOff()
        ? silenceMs >= 2 * handlerTimeoutMs + maxSilenceMs
        : placement.isGone(runner) || silenceMs >= maxSilenceMs
    // The time counts from the first failure, because a pause of this process may have delayed that one.
    let failingSinceMs = Infinity
    const handleAnswer = (answer: Answer<boolean>, emit: Emit<ClaimEnd>): void => {
      failingSinceMs = answer.kind === 'done' ? Infinity : Math.min(failingSinceMs, scheduler.now())
      if (answer.kind === 'done') {
        if (!answer.response) emit({ kind: 'released' })
      } else if (isLostAfter(scheduler.now() - failingSinceMs)) {
        emit({ kind: 'crashed' })
      }
    }
    return defer(() => rpcs.ask$(runner, holdsClaimRpc, id)).pipe(
      repeat({ delay: () => timer(askEveryMs, scheduler) }),
      handle(handleAnswer),
      take(1),
    )
  })
