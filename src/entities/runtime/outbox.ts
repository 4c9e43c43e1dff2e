import { AsyncLocalStorage } from 'node:async_hooks'
import {
  endWith,
  ignoreElements,
  Observable,
  repeat,
  retry,
  Subscription,
  switchMap,
  tap,
  throwError,
  timeout,
  timer,
} from 'rxjs'
import { inEmptyContext } from '../../lib/async-context.js'
import { awaited$ } from '../../lib/awaited.js'
import { show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import type { EntityEvent } from '../types.js'
import { lengthOfEvents, maxEventsLength, type WaitingEvent } from './record.js'

const firstRetryMs = 1000
const maxRetryMs = 60_000

/**
 * A handler may wait for a command that adds an event, to its own entity or to one whose handler does the same. If full entities refused
 * these commands, their events would never drain. So such a command is marked, and passes. Only the handlers of a crowded entity run in
 * this storage, because its first use slows down all promises of the process before Node 24.
 */
const crowded = new AsyncLocalStorage<true>()

/** Whether the caller is the handler of an event whose entity was at least half full of events when the handler began. */
export const isInCrowdedHandler = (): boolean => crowded.getStore() === true

/** The events of one entity that this process is to deliver. */
interface Queue {
  readonly events: WaitingEvent[]
  /** The characters of the events. */
  length: number
  delivery: Subscription
}

/** Passes committed events to their handlers. It waits for one handler of an entity at a time, and calls a failed one again. */
export class Outbox {
  readonly #queues = new Map<string, Queue>()

  /** @param delivered Is called when a handler has succeeded. It should remove that event from the entity. */
  constructor(
    private readonly context: EntitiesContext,
    private readonly delivered: (id: string, key: string) => void,
  ) {}

  /** The events of an entity whose handlers have not succeeded yet. */
  waiting(id: string): readonly WaitingEvent[] {
    return this.#queues.get(id)?.events ?? []
  }

  /** Appends events to those that wait already. */
  add(id: string, events: readonly WaitingEvent[]): void {
    if (events.length === 0) return
    const queue = this.#queues.get(id) ?? this.#begin(id)
    for (const event of events) queue.events.push(event)
    queue.length += lengthOfEvents(events)
  }

  /** Gives up the events of an entity. It unsubscribes from a running handler. */
  drop(id: string): void {
    this.#queues.get(id)?.delivery.unsubscribe()
    this.#queues.delete(id)
  }

  close(): void {
    for (const id of this.#queues.keys()) this.drop(id)
  }

  #begin(id: string): Queue {
    const { scheduler } = this.context
    const queue: Queue = { events: [], length: 0, delivery: Subscription.EMPTY }
    const pause$ = (_: unknown, failures: number) =>
      timer(Math.min(maxRetryMs, firstRetryMs * 2 ** (failures - 1)), scheduler)
    // Each handler starts in a turn of its own, outside the code that has committed its event.
    const deliveries$ = timer(0, scheduler).pipe(
      switchMap(() => this.#handleFirst$(id, queue)),
      retry({ delay: pause$ }),
      tap(() => this.#finishFirst(id, queue)),
      repeat(),
    )
    queue.delivery = deliveries$.subscribe()
    this.#queues.set(id, queue)
    return queue
  }

  #finishFirst(id: string, queue: Queue): void {
    const event = queue.events.shift() as WaitingEvent
    queue.length -= lengthOfEvents([event])
    if (queue.events.length === 0) this.drop(id)
    this.delivered(id, event.key)
  }

  /** Emits once, when the handler has succeeded. */
  #handleFirst$(id: string, { events, length }: Queue): Observable<unknown> {
    const { handlers, timeoutMs, scheduler, reports } = this.context
    const { key, json } = events[0] as WaitingEvent
    const event = JSON.parse(json) as EntityEvent
    const culprit = `the handler of the event ${show(event.kind)}`
    const report = (thrown: unknown): void => reports.noteFailure('entities-event-failed', culprit, id, thrown)
    const callHandler = (): unknown => {
      const handler = handlers.get(event.kind)
      if (handler === undefined) throw new Error('this release has no such handler')
      return handler(event, { id, key })
    }
    const handled$ = new Observable((subscriber) => {
      const start = () => awaited$(callHandler, report).pipe(ignoreElements(), endWith(undefined)).subscribe(subscriber)
      return inEmptyContext(() => (length < maxEventsLength / 2 ? start() : crowded.run(true, start)))
    })
    const tooLate$ = throwError(() => new Error(`it has not ended within ${timeoutMs} ms`))
    return handled$.pipe(timeout({ first: timeoutMs, with: () => tooLate$, scheduler }), tap({ error: report }))
  }
}
