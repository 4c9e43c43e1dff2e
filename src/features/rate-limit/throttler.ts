import { ConfigError, type Gossip } from '../../gossip/index.js'
import { outdatedVersionOf } from '../../lib/loaded-packages.js'
import { supported } from '../../lib/oldest-versions.js'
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
import { finite, infinite, windowMsOf } from './protocol.js'
import { type Closable, openRateLimit, type RateLimitOptions } from './rate-limit.js'

/** A cluster-wide `ThrottlerStorage` for `@nestjs/throttler`. */
export interface GossipThrottlerStorage extends Closable {
  /**
   * Counts a request. Like the built-in storage, it takes milliseconds and returns seconds. Any number may be
   * `Infinity`.
   */
  increment(
    key: string,
    ttlMs: number,
    limit: number,
    blockMs: number,
    throttlerName: string,
  ): Promise<{ totalHits: number; timeToExpire: number; isBlocked: boolean; timeToBlockExpire: number }>
}

/**
 * Returns the time at which the client's latest block ends, if it has been blocked. A block is ignored if the hit count
 * that triggered it is within the current limit.
 */
const blockEndOf = (counter: Counter, { limit, blockMs }: Command): number | undefined => {
  const blocks = counter.map(({ block }) => block).filter(({ hits }) => hits > limit)
  return blockMs > 0 && blocks.length > 0 ? latestOf(blocks) + blockMs : undefined
}

/** Drops hits outside the window, or all hits if a block has ended. Returns the writer's share. */
const slide = (counter: Counter, writer: Writer, command: Command, nowMs: number): Share => {
  const startMs = nowMs - command.windowMs
  if ((blockEndOf(counter, command) ?? Infinity) <= nowMs) clear(counter)
  for (const share of counter) share.groups = share.groups.filter(({ atMs }) => atMs > startMs)
  return write(counter, writer, sinceOf(counter) > startMs ? sinceOf(counter) : nowMs)
}

/**
 * A sliding window log, as in the throttler's built-in storage: each hit expires one window after it happened. A
 * rejected request only counts if it triggers a block. `sinceMs` is only used for the `X-RateLimit-Reset` header, which
 * reports fixed periods.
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

/**
 * Returns the time at which the count will drop below the limit. After a partition or a limit change, several hits may
 * have to expire first.
 */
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

/** Older throttlers pass neither their name nor the limit, so we would never count past one hit. */
const refuseOldThrottler = (): never => {
  throw new ConfigError(
    `createThrottlerStorage needs ${supported('@nestjs/throttler')}, but the installed version is older. Run: npm install @nestjs/throttler@latest`,
  )
}

/** Also catches an old throttler in a bundle, whose version we can't read at startup. */
const keyOf = (key: string, throttlerName: string | undefined): string =>
  throttlerName === undefined ? refuseOldThrottler() : `${throttlerName}:${key}`

const storeKind = { factory: 'createThrottlerStorage', prefix: 'throttler', algorithm: slidingWindow, present }

/**
 * Creates the `storage` for all throttlers in `ThrottlerModule`. Instances with the same name share their counters
 * across the cluster. If you create it before `gossip.start()`, the node isn't ready until the storage is.
 *
 * If a window holds more than 100 requests, each may be counted for up to 1% longer than `ttl`. A new limit, `ttl` or
 * `blockDuration` applies to existing counters immediately, and raising the limit unblocks clients.
 *
 * @param name 1 to 50 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid argument; `LifecycleError` if the node has stopped or already has a storage with
 * this name.
 * @example useFactory: (gossip: GossipService) => ({ throttlers, storage: createThrottlerStorage(gossip, 'api') })
 * @experimental
 */
export const createThrottlerStorage = (
  gossip: Gossip,
  name: string,
  options: RateLimitOptions = {},
): GossipThrottlerStorage => {
  if (outdatedVersionOf('@nestjs/throttler') !== undefined) refuseOldThrottler()
  const { limiter, closable } = openRateLimit(gossip, name, options, storeKind)
  return {
    ...closable,
    increment: async (key, ttlMs, limit, blockMs, throttlerName) =>
      limiter.count(keyOf(key, throttlerName), {
        kind: 'increment',
        windowMs: windowMsOf('ttl', ttlMs),
        limit: finite(limit),
        blockMs: Math.ceil(finite(blockMs)),
      }),
  }
}
