import type { Gossip } from '../../index.js'
import { type Closable, Counters, type RateLimitOptions } from './counters.js'
import { hitsOf } from './hit-groups.js'
import { infiniteMs } from './algorithm.js'
import { slidingWindow } from './sliding-window.js'

/** A `ThrottlerStorage` of `@nestjs/throttler`. */
export interface GossipThrottlerStorage extends Closable {
  /** Counts a request. As in the library, times go in as milliseconds and come out as seconds. Each number may be `Infinity`. */
  increment(
    key: string,
    ttlMs: number,
    limit: number,
    blockMs: number,
    throttlerName: string,
  ): Promise<{ totalHits: number; timeToExpire: number; isBlocked: boolean; timeToBlockExpire: number }>
}

/** JSON has no infinite numbers. A negative one has the same effect as 0. */
const finite = (value: number): number => Math.min(Math.max(0, value), infiniteMs)

const secondsOf = (ms: number): number => (ms > infiniteMs / 2 ? Infinity : Math.max(0, Math.ceil(ms / 1000)))

/**
 * The `storage` for all throttlers of `ThrottlerModule`. The storages with the same name count together in all processes.
 * If you create it before `gossip.start()`, the node becomes ready only after the storage is ready.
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
  const counters = new Counters(gossip, name, options, slidingWindow)
  return {
    ...counters.closable,
    increment: async (key, ttlMs, limit, blockMs, throttlerName) => {
      const command = { windowMs: finite(ttlMs), limit: finite(limit), blockMs: finite(blockMs) }
      const { counter, nowMs } = await counters.count(`${throttlerName}:${key}`, command, command.limit)
      const { groups, resetMs, blockEndsMs, isRefused } = counter
      const hasBlock = blockEndsMs !== 0
      const retryMs = hasBlock ? blockEndsMs : (groups[0]?.endsMs ?? resetMs)
      return {
        totalHits: hitsOf(groups) + (isRefused && !hasBlock ? 1 : 0),
        timeToExpire: secondsOf(resetMs - nowMs),
        isBlocked: isRefused,
        timeToBlockExpire: isRefused ? secondsOf(retryMs - nowMs) : 0,
      }
    },
  }
}
