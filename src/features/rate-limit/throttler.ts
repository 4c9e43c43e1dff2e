import type { Gossip } from '../../gossip/index.js'
import {
  type Algorithm,
  clear,
  type Command,
  type Counter,
  groupsAfter,
  type HitGroup,
  hitsOf,
  latestOf,
  type Share,
  sinceOf,
  withGroup,
  write,
  type Writer,
} from './counter.js'
import type { Reading } from './limiter.js'
import { finite, infinite } from './protocol.js'
import { type Closable, openRateLimit, type RateLimitOptions } from './rate-limit.js'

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

/** The end of the client's last block, if it has one. A block does not apply once the limit covers the count that has caused it. */
const blockEndOf = (counter: Counter, { limit, blockMs }: Command): number | undefined => {
  const blocks = counter.map(({ block }) => block).filter(({ hits }) => hits > limit)
  return blockMs > 0 && blocks.length > 0 ? latestOf(blocks) + blockMs : undefined
}

/** Removes the hits that have left the window, or all hits at the end of a block. Returns the share of the writer. */
const slide = (counter: Counter, writer: Writer, command: Command, nowMs: number): Share => {
  const startMs = nowMs - command.windowMs
  if ((blockEndOf(counter, command) ?? Infinity) <= nowMs) clear(counter)
  for (const share of counter) share.groups = share.groups.filter(({ atMs }) => atMs > startMs)
  return write(counter, writer, sinceOf(counter) > startMs ? sinceOf(counter) : nowMs)
}

/**
 * The algorithm of the library's memory storage, a sliding window log: each hit counts for one window from its own time. A refused
 * request counts only if it starts a block. `sinceMs` serves only the header `X-RateLimit-Reset`, which shows fixed periods.
 */
export const slidingWindow: Algorithm = {
  add(counter, writer, group, command) {
    const share = slide(counter, writer, command, group.atMs)
    share.groups = withGroup(share.groups, group, command.windowMs)
  },
  apply(counter, writer, command, nowMs) {
    const { kind, windowMs, limit, blockMs } = command
    if (kind !== 'increment') return 0
    const share = slide(counter, writer, command, nowMs)
    const hits = hitsOf(groupsAfter(counter, -Infinity))
    if (blockEndOf(counter, command) !== undefined || (blockMs === 0 && hits >= limit)) return 0
    share.groups = withGroup(share.groups, { atMs: nowMs, hits: 1 }, windowMs)
    if (blockMs === 0 || hits + 1 <= limit) return 1
    share.block = { atMs: nowMs, hits: hits + 1 }
    return 0
  },
}

/** When the count falls below the limit. Several hits must expire for that after a partition, or if the limit was lowered. */
const nextRoomMs = (groups: readonly HitGroup[], { limit, windowMs }: Command): number | undefined => {
  let remaining = hitsOf(groups)
  for (const { atMs, hits } of groups.toSorted((a, b) => a.atMs - b.atMs)) {
    remaining -= hits
    if (remaining < limit) return atMs + windowMs
  }
  return undefined
}

const secondsOf = (ms: number): number => (ms > infinite / 2 ? Infinity : Math.max(0, Math.ceil(ms / 1000)))

const present = ({ counter, addedHits, nowMs }: Reading, command: Command) => {
  const groups = groupsAfter(counter, -Infinity)
  const isBlocked = addedHits === 0
  const blockEndMs = blockEndOf(counter, command)
  const resetMs = sinceOf(counter) + command.windowMs
  return {
    totalHits: hitsOf(groups) + (isBlocked && blockEndMs === undefined ? 1 : 0),
    timeToExpire: secondsOf(resetMs - nowMs),
    isBlocked,
    timeToBlockExpire: isBlocked ? secondsOf((blockEndMs ?? nextRoomMs(groups, command) ?? resetMs) - nowMs) : 0,
  }
}

const storeKind = { factory: 'createThrottlerStorage', prefix: 'throttler', algorithm: slidingWindow, present }

/**
 * The `storage` for all throttlers of `ThrottlerModule`. The storages with the same name count together in all processes.
 * If you create it before `gossip.start()`, the node becomes ready only after the storage is ready.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped, or has a storage of this name already.
 * @example useFactory: (gossip: GossipService) => ({ throttlers, storage: createThrottlerStorage(gossip, 'api') })
 * @experimental
 */
export const createThrottlerStorage = (
  gossip: Gossip,
  name: string,
  options: RateLimitOptions = {},
): GossipThrottlerStorage => {
  const { limiter, closable } = openRateLimit(gossip, name, options, storeKind)
  return {
    ...closable,
    increment: async (key, ttlMs, limit, blockMs, throttlerName) =>
      limiter.count(`${throttlerName}:${key}`, {
        kind: 'increment',
        windowMs: Math.ceil(finite(ttlMs)),
        limit: finite(limit),
        blockMs: Math.ceil(finite(blockMs)),
      }),
  }
}
