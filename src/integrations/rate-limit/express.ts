import type { Gossip } from '../../index.js'
import { type Closable, Counters, type RateLimitOptions } from './counters.js'
import { type FixedWindow, fixedWindow } from './fixed-window.js'
import type { Reading } from './algorithm.js'

/** The requests of a client in its current window, and the end of that window. */
interface ClientInfo {
  readonly totalHits: number
  readonly resetTime: Date
}

/** A `Store` of `express-rate-limit`, without the optional `resetAll`. */
export interface RateLimitStore extends Closable {
  /** The name of the store, by which the library tells it from others. */
  readonly prefix: string
  /** `tolerance` applies only if `limit` is a number. A store never learns the result of a function. */
  init(options: { readonly windowMs: number; readonly limit?: unknown }): void
  get(key: string): Promise<ClientInfo | undefined>
  increment(key: string): Promise<ClientInfo>
  decrement(key: string): Promise<void>
  resetKey(key: string): Promise<void>
}

/** The library compares `resetTime` with `Date.now()`, so it is on that clock, whatever the clock of the owner shows. */
const infoOf = ({ counter, nowMs }: Reading<FixedWindow>): ClientInfo => ({
  totalHits: counter.hits,
  resetTime: new Date(Date.now() + counter.endsMs - nowMs),
})

/**
 * A store for one limiter of `express-rate-limit`. The stores with the same name count together in all processes.
 * If you create it before `gossip.start()`, the node becomes ready only after the store is ready.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped, or has a store of this name already.
 * @example app.use(rateLimit({ limit: 10, windowMs: 60_000, store: createRateLimitStore(gossip, 'api') }))
 */
export const createRateLimitStore = (gossip: Gossip, name: string, options: RateLimitOptions = {}): RateLimitStore => {
  const counters = new Counters(gossip, name, options, fixedWindow)
  let windowMs = 60_000
  let fixedLimit: number | undefined
  // The library's memory store also takes a number from a `keyGenerator`, such as the id of a user.
  const add = (key: unknown, hits: number, limit?: number): Promise<Reading<FixedWindow>> =>
    counters.count(String(key), { kind: 'add', hits, windowMs }, limit)
  return {
    ...counters.closable,
    prefix: name,
    init: (limiter) => {
      windowMs = limiter.windowMs
      fixedLimit = typeof limiter.limit === 'number' ? limiter.limit : undefined
    },
    get: async (key) => {
      const reading = await add(key, 0)
      return reading.counter.endsMs > reading.nowMs ? infoOf(reading) : undefined
    },
    increment: async (key) => infoOf(await add(key, 1, fixedLimit)),
    decrement: async (key) => {
      await add(key, -1)
    },
    resetKey: async (key: unknown) => {
      await counters.count(String(key), { kind: 'reset', windowMs })
    },
  }
}
