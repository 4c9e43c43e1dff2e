import * as t from 'io-ts'
import { type HitGroup, hitsOf, liveAt, maxOfGroups, withGroup } from './hit-groups.js'
import type { Algorithm, Reading } from './algorithm.js'

/** A sliding window log: each hit counts for one window from its own time. */
export interface SlidingWindow {
  /** The hits that count. With a block, that includes the refused request that has started it. */
  readonly groups: readonly HitGroup[]
  /** The time in the header `X-RateLimit-Reset`. */
  readonly resetMs: number
  /** The end of the block that a refused request has started, or 0. */
  readonly blockEndsMs: number
  /** Whether the last request was refused. */
  readonly isRefused: boolean
  readonly endsMs: number
}

/** A request. Without a positive `blockMs`, a refused one starts no block. */
export type SlidingCommand = Readonly<t.TypeOf<typeof slidingCommand>>

const slidingCommand = t.type({ windowMs: t.number, limit: t.number, blockMs: t.number })

/** Removes what has ended, and extends the window for a hit that counts until `hitEndsMs`. The end of a block clears the window. */
const advanced = (window: SlidingWindow, hitEndsMs: number, nowMs: number): SlidingWindow => {
  const hasBlockEnded = window.blockEndsMs !== 0 && window.blockEndsMs <= nowMs
  return {
    groups: hasBlockEnded ? [] : liveAt(window.groups, nowMs),
    resetMs: window.resetMs > nowMs ? window.resetMs : hitEndsMs,
    blockEndsMs: hasBlockEnded ? 0 : window.blockEndsMs,
    isRefused: false,
    endsMs: Math.max(window.endsMs, hitEndsMs),
  }
}

/** The rest of a window, on a clock that starts now. That makes the times of two counters comparable. */
const remainderOf = ({ counter, nowMs }: Reading<SlidingWindow>): SlidingWindow => {
  const { groups, resetMs, blockEndsMs, endsMs } = advanced(counter, nowMs, nowMs)
  return {
    groups: groups.map((group) => ({ ...group, endsMs: group.endsMs - nowMs })),
    resetMs: resetMs - nowMs,
    blockEndsMs: Math.max(0, blockEndsMs - nowMs),
    isRefused: false,
    endsMs: endsMs - nowMs,
  }
}

const maxOfWindows = (one: SlidingWindow, other: SlidingWindow): SlidingWindow => ({
  ...one,
  groups: maxOfGroups(one.groups, other.groups),
  blockEndsMs: Math.max(one.blockEndsMs, other.blockEndsMs),
  endsMs: Math.max(one.endsMs, other.endsMs),
})

/** The algorithm of the memory storage of `@nestjs/throttler`. */
export const slidingWindow: Algorithm<SlidingWindow, SlidingCommand> = {
  factory: 'createThrottlerStorage',
  prefix: 'throttler',
  empty: { groups: [], resetMs: 0, blockEndsMs: 0, isRefused: false, endsMs: 0 },
  isCommand: slidingCommand.is,
  step: (last, { windowMs, limit, blockMs }, nowMs) => {
    const window = advanced(last, nowMs + windowMs, nowMs)
    const isFull = blockMs <= 0 && hitsOf(window.groups) >= limit
    if (isFull || window.blockEndsMs !== 0) return { ...window, isRefused: true }
    const groups = withGroup(window.groups, { endsMs: nowMs + windowMs, hits: 1 }, windowMs)
    if (blockMs <= 0 || hitsOf(groups) <= limit) return { ...window, groups }
    const blockEndsMs = nowMs + blockMs
    return { ...window, groups, blockEndsMs, isRefused: true, endsMs: Math.max(window.endsMs, blockEndsMs) }
  },
  add: (last, group, windowMs, nowMs) => {
    const window = advanced(last, group.endsMs, nowMs)
    return { ...window, groups: withGroup(window.groups, group, windowMs) }
  },
  merge: (one, other) => ({ counter: maxOfWindows(remainderOf(one), remainderOf(other)), nowMs: 0 }),
  hitsAdded: (_command, _before, after) => (after.isRefused ? 0 : 1),
  isAllowed: ({ isRefused }) => !isRefused,
}
