import { GraphQLError } from 'graphql'
import type { Observable, Unsubscribable } from 'rxjs'

/**
 * The error that ends a subscription that may have missed events. Its `extensions.code` is `MISSED_EVENTS`. It's
 * visible to clients, so it doesn't include peer names.
 *
 * It's normally delivered as a final event that throws when your resolver reads it. If `withFilter` or your own code
 * consumes that event first, the iterator throws it instead.
 *
 * @experimental
 */
export class MissedEventsError extends GraphQLError {
  constructor() {
    super('this subscription may have missed events; resubscribe and reload your data', {
      extensions: { code: 'MISSED_EVENTS' },
    })
  }
}

export interface ReceivedEvent {
  readonly payload: unknown
  /** The size of the payload as JSON. */
  readonly bytes: number
}

/**
 * Limits the queue's size. When a client stops reading, the GraphQL server stops calling `next()`, but events keep
 * arriving.
 */
const maxQueuedBytes = 16 * 1024 * 1024
const done = { done: true, value: undefined } as const

/**
 * Iterates over a subscription's events, starting at the first `next()`. Concurrent `next()` calls are served in order.
 *
 * GraphQL gives a subscription's source no way to fail. If the iterator throws, graphql-sse's handler rejects, and that
 * crashes most servers. Instead, we yield a final event that throws when a resolver reads it, so the client receives
 * the error as a result. The iterator itself only throws if the error never ends up in a result, for example because a
 * filter dropped the event.
 */
export class EventIterator implements AsyncIterableIterator<unknown> {
  readonly #queue: ReceivedEvent[] = []
  #queuedBytes = 0
  readonly #readers: PromiseWithResolvers<IteratorResult<unknown>>[] = []
  #subscription: Unsubscribable | undefined
  /** Set once there will be no more payloads. Holds the error until the client has been told about it. */
  #end: { error?: GraphQLError } | undefined

  constructor(private readonly events$: Observable<ReceivedEvent>) {}

  next(): Promise<IteratorResult<unknown>> {
    const reader = Promise.withResolvers<IteratorResult<unknown>>()
    this.#readers.push(reader)
    if (this.#end === undefined) {
      this.#subscription ??= this.events$.subscribe({
        next: (event) => this.#add(event),
        error: (error: unknown) => this.#fail(error as GraphQLError),
      })
    }
    this.#serveReaders()
    return reader.promise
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

/**
 * Returns an object that throws when its properties are read, but is safe to await. Calls `onResult` when GraphQL puts
 * the error in a result. We detect that by watching for a read of the error's `extensions`.
 */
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
