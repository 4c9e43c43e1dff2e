import { concat, concatMap, type Observable, retry, Subscription, timer } from 'rxjs'
import { backoffMs } from '../../../../lib/pure/backoff.js'
import { absent, type EntityRecord, type WaitingEvent } from '../record.js'
import type { Permit } from '../semaphore.js'
import { attempt$, type AttemptResult } from './attempt.js'
import type { Capacity } from './capacity.js'
import { firstEventMs, lengthOfEvents, maxEventsLength } from './events.js'
import type { ClaimEnd } from './progress.js'
import type { RuntimeContext } from '../context.js'
import type { StartQueue } from './start-queue.js'

/** The success of a handler that took this long is committed at once, because a crash before the commit repeats it. */
const slowHandlerMs = 10

const commitBackoff = { firstMs: 100, maxMs: 5000 }

const released: ClaimEnd = { kind: 'released' }

export interface DeliveryHost {
  readonly capacity: Capacity
  readonly starts: StartQueue
  /** Whether handlers may start. */
  readonly isOpen: boolean
  readonly isDraining: boolean
  attemptEnded(durationMs: number): void
  /** Calls `flush` within a second. */
  flushLater(): void
  /** The claim was revoked, or its progress could not be committed. */
  claimInDoubt(): void
}

type Phase =
  /** The claim is not committed yet. */
  | { readonly kind: 'pending' }
  /** The event waits for one of the running handlers of its kind to end. */
  | { readonly kind: 'queued'; readonly event: WaitingEvent }
  | { readonly kind: 'running' }
  /** All known events are done. More may arrive before that is committed. */
  | { readonly kind: 'idle' }
  /** Nothing starts any more. The end of the claim has yet to be committed. */
  | { readonly kind: 'ending'; readonly end: ClaimEnd }

/**
 * Delivers the events of one entity in their order, under a claim: an entry in the entity's record that lets only this
 * process start them. It reports its progress to whichever process owns the entity. So a running handler survives a move of its entity.
 */
export class Delivery {
  /** Closes when the end of the claim is committed. Unsubscribing abandons the claim, and aborts its handler. */
  readonly lifetime = new Subscription()
  #phase: Phase = { kind: 'pending' }
  /** The last committed record that has this claim. */
  #record = absent
  /** The total length of its events, in characters. */
  #eventsLength = 0
  /** The index of the first event that is not done. */
  #nextIndex = 0
  /** The sequence number of the last event that is done, or 0. */
  #doneUpTo = 0
  /** The events whose handlers have succeeded since the last report. */
  readonly #succeeded: WaitingEvent[] = []
  #isStopped = false
  #isCommitting = false
  #reportedUpTo = 0

  /** @param permit Counts the first event against the capacity of this process. */
  constructor(
    readonly id: string,
    private readonly claimId: string,
    private permit: Permit,
    private readonly host: DeliveryHost,
    private readonly context: RuntimeContext,
  ) {
    this.lifetime.add(permit)
  }

  get isPending(): boolean {
    return this.#phase.kind === 'pending'
  }

  /** Since when the next event has been due, in Unix ms, or `Infinity`. */
  get dueMs(): number {
    return this.#doneUpTo === 0 ? firstEventMs(this.#record) : (this.#nextEvent?.atMs ?? Infinity)
  }

  /** Takes a committed record that has this claim. Only committed events may start. */
  update(record: EntityRecord): void {
    this.#record = record
    this.#eventsLength = lengthOfEvents(record.events)
    this.#nextIndex = 0
    this.#skipDoneEvents()
    if (this.#phase.kind === 'pending') this.#enqueue(this.#nextEvent as WaitingEvent)
    else if (this.#phase.kind === 'idle') this.#continue()
  }

  /** Releases the claim as soon as no handler runs. */
  stop(): void {
    const phase = this.#phase
    this.#isStopped = true
    if (phase.kind === 'queued') this.host.capacity.handlersOf(phase.event.kind).cancel(this.claimId)
    if (phase.kind === 'queued' || phase.kind === 'idle') this.#end(released)
  }

  /** Commits the collected successes now. */
  flush(): void {
    if (this.#doneUpTo !== this.#reportedUpTo) this.#commit()
  }

  get #nextEvent(): WaitingEvent | undefined {
    return this.#record.events[this.#nextIndex]
  }

  #skipDoneEvents(): void {
    while ((this.#nextEvent?.sequence ?? Infinity) <= this.#doneUpTo) this.#nextIndex += 1
  }

  #enqueue(event: WaitingEvent): void {
    if (this.#isStopped) return this.#end(released)
    this.#phase = { kind: 'queued', event }
    this.host.capacity.handlersOf(event.kind).acquire(this.claimId, (handlerPermit) => {
      this.#phase = { kind: 'running' }
      this.lifetime.add(handlerPermit)
      this.host.starts.add(() => this.#run(event, handlerPermit))
    })
  }

  #run(event: WaitingEvent, handlerPermit: Permit): void {
    const { id, host, context } = this
    if (this.#isStopped || !host.isOpen) {
      handlerPermit.unsubscribe()
      return this.#end(released)
    }
    const { delivery } = this.#record
    const { failures = 0, crashes = 0 } = this.#doneUpTo === 0 ? delivery : {}
    const isOutboxHalfFull = this.#eventsLength >= maxEventsLength / 2
    const startMs = context.scheduler.now()
    const attempt = attempt$({ id, event, failures, crashes, isOutboxHalfFull }, context).subscribe((result) => {
      handlerPermit.unsubscribe()
      this.#handleResult(result, event, context.scheduler.now() - startMs)
      host.starts.resume()
    })
    this.lifetime.add(attempt)
  }

  #handleResult(result: AttemptResult, event: WaitingEvent, durationMs: number): void {
    const { sequence } = event
    this.host.attemptEnded(durationMs)
    if (result.kind === 'failed') return this.#end({ ...result, sequence })
    if (result.kind === 'succeeded') this.#succeeded.push(event)
    this.#doneUpTo = sequence
    this.#skipDoneEvents()
    // After a crash, each event gets a claim of its own, so that the next crash counts against the right event.
    if (this.#hasMetCrash(event) || this.#isStopped) return this.#end(released)
    this.permit.unsubscribe()
    this.#phase = { kind: 'idle' }
    this.#continue()
    // The outbox has room again only after the commit.
    const isFillingUp = this.#eventsLength >= maxEventsLength / 4
    if (durationMs >= slowHandlerMs || isFillingUp || this.host.isDraining) this.#commit()
    else this.host.flushLater()
  }

  #hasMetCrash({ sequence }: WaitingEvent): boolean {
    return sequence <= (this.#record.delivery.poisonUpTo ?? 0)
  }

  /** Each further event needs a permit of its own. If it gets none, it waits behind the other entities. */
  #continue(): void {
    const event = this.#nextEvent
    if (event === undefined) return
    const { kind } = event
    const hasHandler = this.context.handlers.has(kind)
    const permit = hasHandler ? this.host.capacity.tryAcquire({ id: this.id, kind, crashes: 0 }) : undefined
    if (permit === undefined) return this.#end(released)
    this.permit = permit
    this.lifetime.add(permit)
    this.#enqueue(event)
  }

  #end(end: ClaimEnd): void {
    this.#phase = { kind: 'ending', end }
    this.#commit()
  }

  /** One progress report is in flight at a time. It is retried until it is committed. */
  #commit(): void {
    if (this.#isCommitting || this.lifetime.closed) return
    const { id, claimId, host } = this
    const { send$, markDelivered$, scheduler, random } = this.context
    this.#isCommitting = true
    this.#reportedUpTo = this.#doneUpTo
    if (this.#phase.kind === 'idle') this.#phase = { kind: 'ending', end: released }
    const end = this.#phase.kind === 'ending' ? this.#phase.end : undefined
    const doneUpTo = this.#doneUpTo
    const backoff$ = (_: unknown, failures: number) => {
      if (failures === 1) host.claimInDoubt()
      return timer(backoffMs(failures, commitBackoff, random), scheduler)
    }
    const succeeded = this.#succeeded.splice(0)
    const repeated = succeeded.filter((event) => event.originalSequence !== undefined || this.#hasMetCrash(event))
    const handleReply$ = (wasClaimValid: unknown): Observable<unknown> => {
      if (wasClaimValid !== true) host.claimInDoubt()
      // Only an event that another claim has covered, too, can have a dead letter in spite of its success.
      const contested = wasClaimValid === true ? repeated : succeeded
      return concat(...contested.map(({ key }) => markDelivered$(key)))
    }
    const complete = (): void => {
      this.#isCommitting = false
      if (end !== undefined) this.lifetime.unsubscribe()
      else if (this.#phase.kind === 'ending' || this.#doneUpTo !== doneUpTo) this.#commit()
    }
    const reply$ = send$(id, { kind: 'progress', progress: { claimId, doneUpTo, end } })
    this.lifetime.add(reply$.pipe(retry({ delay: backoff$ }), concatMap(handleReply$)).subscribe({ complete }))
  }
}
