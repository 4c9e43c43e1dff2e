import type { Gossip } from '../../index.js'
import { type Closable, createCounters, type RateLimitOptions } from './counters.js'

/** The requests of a client in its current window, and the end of that window. */
interface ClientInfo {
  readonly totalHits: number
  readonly resetTime: Date
}

/** A `Store` of `express-rate-limit`, without the optional `resetAll`. */
export interface RateLimitStore extends Closable {
  /** The name of the store, by which the library tells it from others. */
  readonly prefix: string
  init(options: { readonly windowMs: number }): void
  get(key: string): Promise<ClientInfo | undefined>
  increment(key: string): Promise<ClientInfo>
  decrement(key: string): Promise<void>
  resetKey(key: string): Promise<void>
}

/** A fixed window, which begins with its first request. */
interface Window {
  readonly hits: number
  readonly endsMs: number
}

type Command = { readonly add: number; readonly windowMs: number } | 'reset'

const noWindow: Window = { hits: 0, endsMs: 0 }

const step = (window: Window | undefined, command: Command, nowMs: number): Window => {
  if (command === 'reset') return noWindow
  if (window === undefined) return command.add > 0 ? { hits: command.add, endsMs: nowMs + command.windowMs } : noWindow
  return { ...window, hits: Math.max(0, window.hits + command.add) }
}

const rules = { factory: 'createRateLimitStore', prefix: 'rate-limit', step }

const infoOf = ({ hits, endsMs }: Window): ClientInfo => ({ totalHits: hits, resetTime: new Date(endsMs) })

/**
 * A store for one limiter of `express-rate-limit`. The stores with the same name count together in all processes.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped, or has a store of this name already.
 * @example app.use(rateLimit({ limit: 10, windowMs: 60_000, store: createRateLimitStore(gossip, 'api') }))
 */
export const createRateLimitStore = (gossip: Gossip, name: string, options: RateLimitOptions = {}): RateLimitStore => {
  const { count, ...closable } = createCounters(gossip, name, options, rules)
  let windowMs = 60_000
  // The library's memory store also takes a number from a `keyGenerator`, such as the id of a user.
  const apply = async (key: unknown, command: Command): Promise<Window> => (await count(String(key), command)).counter
  const add = (key: string, hits: number): Promise<Window> => apply(key, { add: hits, windowMs })
  return {
    ...closable,
    prefix: name,
    init: (limiter) => {
      windowMs = limiter.windowMs
    },
    get: (key) => add(key, 0).then((window) => (window.endsMs === noWindow.endsMs ? undefined : infoOf(window))),
    increment: async (key) => infoOf(await add(key, 1)),
    decrement: (key) => add(key, -1).then(() => undefined),
    resetKey: (key) => apply(key, 'reset').then(() => undefined),
  }
}
