import type { Gossip } from '../../gossip/index.js'
import {
  type Algorithm,
  type Command,
  groupsAfter,
  hitsOf,
  latestOf,
  reset,
  sinceOf,
  withGroup,
  write,
} from './counter.js'
import type { Present } from './limiter.js'
import { finite } from './protocol.js'
import { type Closable, openRateLimit, type RateLimitOptions } from './rate-limit.js'

/** The requests of a client in its current window, and the end of that window. */
export interface ClientInfo {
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
  /**
   * Settles within `timeoutMs`. This process repeats the reset until an owner confirms it, which also erases the hits up to then.
   * Rejects with the `RequestError` `OVERLOADED` if 20,000 resets wait already.
   */
  resetKey(key: string): Promise<void>
}

/**
 * The algorithm of the library's memory store: a window begins with its first hit. All its hits are recorded at that time, so they
 * expire together. `sinceMs` is the end of the previous window, or the time of a reset.
 */
export const fixedWindow: Algorithm = {
  add(counter, writer, { atMs, hits }, { windowMs }) {
    let sinceMs = sinceOf(counter)
    const open = groupsAfter(counter, atMs - windowMs)
    if (atMs < sinceMs || (open.length === 0 && hits <= 0)) return
    if (open.length === 0)
      sinceMs = Math.max(sinceMs, latestOf(groupsAfter(counter, -Infinity)) + windowMs, atMs - windowMs)
    // A hit that is reported late may be older than the one that has opened the window.
    for (const group of open) group.atMs = Math.min(group.atMs, atMs)
    const startMs = open.length === 0 ? atMs : latestOf(open)
    const share = write(counter, writer, sinceMs)
    share.groups = withGroup(share.groups, { atMs: startMs, hits: Math.max(hits, -hitsOf(open)) }, windowMs)
  },
  apply(counter, writer, command, nowMs) {
    if (command.kind === 'reset') reset(counter, writer, nowMs)
    if (command.kind === 'reset' || command.kind === 'read') return 0
    const hits = command.kind === 'increment' ? 1 : -1
    this.add(counter, writer, { atMs: nowMs, hits }, command)
    return hits
  },
}

/** The library compares `resetTime` with `Date.now()`, so it is on that clock, whatever the clock of the owner shows. */
const present: Present<ClientInfo | undefined> = ({ counter, addedHits, nowMs }, { windowMs }) => {
  const open = groupsAfter(counter, nowMs - windowMs)
  if (open.length === 0) return undefined
  // The sum is too low if both sides of a partition have taken back the same hit.
  const totalHits = Math.max(hitsOf(open), addedHits)
  return { totalHits, resetTime: new Date(Date.now() + latestOf(open) + windowMs - nowMs) }
}

const storeKind = { factory: 'createRateLimitStore', prefix: 'rate-limit', algorithm: fixedWindow, present }

/**
 * A store for one limiter of `express-rate-limit`. The stores with the same name count together in all processes.
 * If you create it before `gossip.start()`, the node becomes ready only after the store is ready.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped, or has a store of this name already.
 * @example app.use(rateLimit({ limit: 10, windowMs: 60_000, store: createRateLimitStore(gossip, 'api') }))
 * @experimental
 */
export const createRateLimitStore = (gossip: Gossip, name: string, options: RateLimitOptions = {}): RateLimitStore => {
  const { limiter, closable } = openRateLimit(gossip, name, options, storeKind)
  let windowMs = 60_000
  let limit = 0
  // The library's memory store also takes a number from a `keyGenerator`, such as the id of a user.
  const count = (key: unknown, kind: Command['kind']) =>
    limiter.count(String(key), { kind, windowMs, limit, blockMs: 0 })
  const resetKey = async (key: string): Promise<void> => {
    await count(key, 'reset')
  }
  return {
    ...closable,
    prefix: name,
    init: (settings) => {
      windowMs = Math.ceil(finite(settings.windowMs))
      limit = typeof settings.limit === 'number' ? finite(settings.limit) : 0
    },
    get: async (key) => count(key, 'read'),
    // A window of 0 ms has ended already.
    increment: async (key) => (await count(key, 'increment')) ?? { totalHits: 1, resetTime: new Date() },
    decrement: async (key) => {
      await count(key, 'decrement')
    },
    resetKey: (key) => {
      const done = resetKey(key)
      done.catch(() => undefined) // the library declares no promise here, so few callers would catch it
      return done
    },
  }
}
