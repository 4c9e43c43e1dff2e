import type { Gossip } from '../../index.js'
import { type Closable, createCounters, type RateLimitOptions } from './counters.js'

/** A `ThrottlerStorage` of `@nestjs/throttler`. */
export interface GossipThrottlerStorage extends Closable {
  /** Counts a request. As in the library, times go in as milliseconds and come out as seconds. */
  increment(
    key: string,
    ttlMs: number,
    limit: number,
    blockMs: number,
    throttlerName: string,
  ): Promise<{ totalHits: number; timeToExpire: number; isBlocked: boolean; timeToBlockExpire: number }>
}

/** A number of requests that count until the same time. All times are in Unix ms. */
interface Group {
  readonly endsMs: number
  readonly hits: number
}

/** A sliding window, with the rules of the library's memory storage. */
interface Window {
  /** The requests that count. With a block, that includes the refused one that has started it. */
  readonly groups: readonly Group[]
  /** The time in the header `X-RateLimit-Reset`. */
  readonly resetMs: number
  /** The end of the block that a refused request has started, or 0. */
  readonly blockEndsMs: number
  /** When the client may try again, or 0 if its last request was allowed. */
  readonly retryMs: number
  readonly endsMs: number
}

interface Command {
  readonly ttlMs: number
  readonly limit: number
  readonly blockMs: number
}

/** Beyond this many groups, the requests within each hundredth of the window share one. So a high limit needs no larger counter. */
const exactGroups = 100

const hitsOf = (groups: readonly Group[]): number => groups.reduce((sum, { hits }) => sum + hits, 0)

const withHit = (groups: readonly Group[], endsMs: number, ttlMs: number): readonly Group[] => {
  const slotOf = (ms: number): number => Math.floor((ms * exactGroups) / ttlMs)
  const last = groups.at(-1)
  const joinsLast = last !== undefined && groups.length >= exactGroups && slotOf(last.endsMs) === slotOf(endsMs)
  return joinsLast ? groups.with(-1, { endsMs, hits: last.hits + 1 }) : [...groups, { endsMs, hits: 1 }]
}

const noWindow: Window = { groups: [], resetMs: 0, blockEndsMs: 0, retryMs: 0, endsMs: 0 }

const step = (last = noWindow, { ttlMs, limit, blockMs }: Command, nowMs: number): Window => {
  const resetMs = last.resetMs > nowMs ? last.resetMs : nowMs + ttlMs
  const endsMs = Math.max(last.endsMs, nowMs + ttlMs)
  const live = last.groups.filter((group) => group.endsMs > nowMs)
  if (last.blockEndsMs > nowMs) return { ...last, groups: live, resetMs, endsMs }
  // The end of a block clears the window.
  const groups = last.blockEndsMs === 0 ? live : []
  const isAllowed = hitsOf(groups) < limit
  if (!isAllowed && blockMs <= 0) return { ...noWindow, groups, resetMs, endsMs, retryMs: groups[0]?.endsMs ?? resetMs }
  const blockEndsMs = isAllowed ? 0 : nowMs + blockMs
  const counted = withHit(groups, nowMs + ttlMs, ttlMs)
  return { groups: counted, resetMs, blockEndsMs, retryMs: blockEndsMs, endsMs: Math.max(endsMs, blockEndsMs) }
}

const rules = { factory: 'createThrottlerStorage', prefix: 'throttler', step }

/**
 * The `storage` for all throttlers of `ThrottlerModule`. The storages with the same name count together in all processes.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped, or has a storage of this name already.
 * @example useFactory: (gossip: GossipService) => ({ throttlers, storage: createThrottlerStorage(gossip, 'api') })
 */
export const createThrottlerStorage = (
  gossip: Gossip,
  name: string,
  options: RateLimitOptions = {},
): GossipThrottlerStorage => {
  const { count, ...closable } = createCounters(gossip, name, options, rules)
  return {
    ...closable,
    increment: async (key, ttlMs, limit, blockMs, throttlerName) => {
      const command = { ttlMs, limit: Math.min(limit, Number.MAX_SAFE_INTEGER), blockMs } // JSON has no Infinity
      const { counter, nowMs } = await count(`${throttlerName}:${key}`, command)
      const secondsUntil = (ms: number): number => Math.max(0, Math.ceil((ms - nowMs) / 1000))
      const isBlocked = counter.retryMs !== 0
      return {
        totalHits: hitsOf(counter.groups) + Number(isBlocked && blockMs <= 0),
        timeToExpire: secondsUntil(counter.resetMs),
        isBlocked,
        timeToBlockExpire: secondsUntil(counter.retryMs),
      }
    },
  }
}
