import { ConfigError, type Gossip } from '../../gossip/index.js'
import { supported } from '../../lib/oldest-versions.js'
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
import { finite, windowMsOf } from './protocol.js'
import { type Closable, openRateLimit, type RateLimitOptions } from './rate-limit.js'

/** A client's request count in the current window, and when that window resets. */
export interface ClientInfo {
  readonly totalHits: number
  readonly resetTime: Date
}

/** An `express-rate-limit` `Store`. The optional `resetAll` method isn't supported. */
export interface RateLimitStore extends Closable {
  /** The store's name, which `express-rate-limit` uses to tell stores apart. */
  readonly prefix: string
  /**
   * Receives the limiter's options. `tolerance` only applies if `limit` is a number, because stores never see what a
   * `limit` function returns.
   */
  init(options: { readonly windowMs: number; readonly limit?: unknown }): void
  get(key: string): Promise<ClientInfo | undefined>
  increment(key: string): Promise<ClientInfo>
  decrement(key: string): Promise<void>
  /**
   * Resets a client's counter, settling within `timeoutMs`. The reset is retried until an owner confirms it, and also
   * erases any hits made in the meantime. Rejects with an `OVERLOADED` `RequestError` if 20,000 resets are already
   * pending.
   */
  resetKey(key: string): Promise<void>
}

/**
 * A fixed window that starts at the first hit, as in `express-rate-limit`'s memory store. All hits are recorded at the
 * window's start, so they expire together. `sinceMs` is when the previous window ended or was reset.
 */
export const fixedWindow: Algorithm = {
  add(counter, writer, { atMs, hits }, { windowMs }) {
    let sinceMs = sinceOf(counter)
    const open = groupsAfter(counter, atMs - windowMs)
    if (atMs < sinceMs || (open.length === 0 && hits <= 0)) return
    if (open.length === 0)
      sinceMs = Math.max(sinceMs, latestOf(groupsAfter(counter, -Infinity)) + windowMs, atMs - windowMs)
    // A hit that was admitted locally and reported later may be older than the hit that opened the window. If so, move
    // the window's start back to it.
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

/** Builds the store's result. `resetTime` uses our clock, not the owner's, since it's compared with `Date.now()`. */
const present: Present<ClientInfo | undefined> = ({ counter, addedHits, nowMs }, { windowMs }) => {
  const open = groupsAfter(counter, nowMs - windowMs)
  if (open.length === 0) return undefined
  // The sum can be too low if both sides of a partition decremented the same hit, so make sure that the total at least
  // includes the current request.
  const totalHits = Math.max(hitsOf(open), addedHits)
  return { totalHits, resetTime: new Date(Date.now() + latestOf(open) + windowMs - nowMs) }
}

/**
 * Recognizes versions 6 and 7 by the default options that they pass to `init`, which also works in a bundle. Earlier
 * versions reject our store themselves.
 */
const refuseOldLimiter = (settings: object): void => {
  if (!('legacyHeaders' in settings) || 'ipv6Subnet' in settings) return
  throw new ConfigError(
    `createRateLimitStore needs ${supported('express-rate-limit')}, but the installed version is older. Run: npm install express-rate-limit@latest`,
  )
}

const storeKind = { factory: 'createRateLimitStore', prefix: 'rate-limit', algorithm: fixedWindow, present }

/**
 * Creates a store for a single `express-rate-limit` limiter. Stores with the same name share their counters across the
 * cluster. If you create it before `gossip.start()`, the node isn't ready until the store is. Otherwise, make your
 * readiness probe wait for `store.ready()`.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped or already has a store with
 * this name.
 * @example app.use(rateLimit({ limit: 10, windowMs: 60_000, store: createRateLimitStore(gossip, 'api') }))
 * @experimental
 */
export const createRateLimitStore = (gossip: Gossip, name: string, options: RateLimitOptions = {}): RateLimitStore => {
  const { limiter, closable } = openRateLimit(gossip, name, options, storeKind)
  let windowMs = 60_000
  let limit = 0
  /** The error from `init`. express-rate-limit only logs it, and would carry on with the wrong window. */
  let refusal: Error | undefined
  // Like the built-in memory store, accept numeric keys from `keyGenerator`, such as user ids.
  const count = (key: unknown, kind: Command['kind']) =>
    refusal === undefined ? limiter.count(String(key), { kind, windowMs, limit, blockMs: 0 }) : Promise.reject(refusal)
  const resetKey = async (key: string): Promise<void> => {
    await count(key, 'reset')
  }
  return {
    ...closable,
    prefix: name,
    init: (settings) => {
      refuseOldLimiter(settings)
      try {
        windowMs = windowMsOf('windowMs', settings.windowMs)
        refusal = undefined
      } catch (error) {
        refusal = error as Error
        throw error
      }
      limit = typeof settings.limit === 'number' ? finite(settings.limit) : 0
    },
    get: async (key) => count(key, 'read'),
    // A 0 ms window expires immediately, leaving no count.
    increment: async (key) => (await count(key, 'increment')) ?? { totalHits: 1, resetTime: new Date() },
    decrement: async (key) => {
      await count(key, 'decrement')
    },
    resetKey: (key) => {
      const done = resetKey(key)
      done.catch(() => undefined) // express-rate-limit types this as void, so few callers catch it
      return done
    },
  }
}
