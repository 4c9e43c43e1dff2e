import { GraphQLError } from 'graphql'
import type { Observable, Unsubscribable } from 'rxjs'

/** Ends a subscription that may have missed events. Its `extensions.code` is `MISSED_EVENTS`. Clients see it, so it names no peer. @experimental */
export class MissedEventsError extends GraphQLError {
  constructor() {
    super('this subscription may have missed events: subscribe again, and reload', {
      extensions: { code: 'MISSED_EVENTS' },
    })
  }
}

export interface ReceivedEvent {
  readonly payload: unknown
  /** The size of its JSON. */
  readonly bytes: number
}

/** A server stops calling `next()` when its client stops reading. */
const maxQueuedBytes = 16 * 1024 * 1024
const done = { done: true, value: undefined } as const

/**
 * The events of one subscription, from the first `next()` on. Concurrent calls of `next()` get them in the order of the calls.
 *
 * GraphQL has no way for the source of a subscription to fail: if the iterator throws, graphql-sse rejects the promise of its handler,
 * which ends most servers. So the error comes as a last event that throws when a resolver reads it, and the client gets it as a result.
 * Only if that event has not become a result, for example because a filter has dropped it, does the iterator throw.
 */
export class EventIterator implements AsyncIterableIterator<unknown> {
  readonly #queue: ReceivedEvent[] = []
  #queuedBytes = 0
  readonly #readers: { resolve(result: IteratorResult<unknown>): void; reject(error: unknown): void }[] = []
  #subscription: Unsubscribable | undefined
  /** Set when no further payload follows. It has an error that the client has not been told of. */
  #end: { error?: GraphQLError } | undefined

  constructor(private readonly events$: Observable<ReceivedEvent>) {}

  next(): Promise<IteratorResult<unknown>> {
    const result = new Promise<IteratorResult<unknown>>((resolve, reject) => this.#readers.push({ resolve, reject }))
    if (this.#end === undefined) {
      this.#subscription ??= this.events$.subscribe({
        next: (event) => this.#add(event),
        error: (error: unknown) => this.#fail(error as GraphQLError),
      })
    }
    this.#serveReaders()
    return result
  }

  return(): Promise<IteratorResult<unknown>> {
    this.#subscription?.unsubscribe()
    this.#queue.length = 0
    this.#end = {}
    this.#serveReaders()
    return Promise.resolve(done)
  }

  async throw(error: unknown): Promise<never> {
    await this.return()
    throw error
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #add(event: ReceivedEvent): void {
    if (this.#queuedBytes >= maxQueuedBytes) {
      this.#queue.length = 0
      return this.#fail(new MissedEventsError())
    }
    this.#queue.push(event)
    this.#queuedBytes += event.bytes
    this.#serveReaders()
  }

  #fail(error: GraphQLError): void {
    this.#subscription?.unsubscribe()
    const payload = failingEvent(error, () => {
      this.#end = {}
    })
    this.#queue.push({ payload, bytes: 0 })
    this.#end = { error }
    this.#serveReaders()
  }

  #serveReaders(): void {
    while (this.#queue.length > 0 || this.#end !== undefined) {
      const reader = this.#readers.shift()
      if (reader === undefined) return
      const event = this.#queue.shift()
      this.#queuedBytes -= event?.bytes ?? 0
      if (event !== undefined) reader.resolve({ done: false, value: event.payload })
      else if (this.#end?.error === undefined) reader.resolve(done)
      else {
        reader.reject(this.#end.error)
        this.#end = {}
      }
    }
  }
}

/** An object that throws at any use but `await`. GraphQL reads the `extensions` of an error when it puts that into a result. */
const failingEvent = (error: GraphQLError, onResult: () => void): object => {
  const { extensions } = error
  Object.defineProperty(error, 'extensions', {
    get: () => {
      onResult()
      return extensions
    },
  })
  const fail = (): never => {
    throw error
  }
  const get = (_: object, name: string | symbol): undefined => (name === 'then' ? undefined : fail())
  return new Proxy({}, { get, has: fail, ownKeys: fail, getPrototypeOf: fail })
}
