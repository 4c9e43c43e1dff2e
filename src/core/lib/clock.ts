/**
 * The time of one input, on two clocks.
 *
 * The monotonic clock measures deadlines, intervals and ages, so a step of the wall clock expires nothing. The wall clock
 * makes and checks generations, and dates what applications see.
 */
export interface Instant {
  /** Milliseconds on a clock that never goes back, from an arbitrary origin. */
  readonly monotonicMs: number
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: number
}

/** The time within a node. */
export interface NodeTime extends Instant {
  /** The monotonic clock without the time in which the process was paused or overloaded. It measures timeouts and the silence of peers. */
  readonly awakeMs: number
}

/** Reads both clocks. */
export type Clock = () => Instant

/** The latest time that a `Date` can hold (ECMAScript, "Time Values and Time Range"). */
const latestDateMs = 8.64e15

/** Converts a monotonic deadline to wall time, in whole milliseconds. The result always fits into a `Date`. */
export const wallTimeOf = (deadlineMs: number, { monotonicMs, wallMs }: Instant): number =>
  Math.min(latestDateMs, Math.round(wallMs + deadlineMs - monotonicMs))

/**
 * For how long the machine was suspended between two instants. Its monotonic clock stands still meanwhile, and its wall clock jumps
 * forward. A wall clock that somebody sets forward looks the same. Jumps below a second are ordinary corrections.
 */
export const suspendedMsBetween = (before: Instant, now: Instant): number => {
  const jumpMs = now.wallMs - now.monotonicMs - (before.wallMs - before.monotonicMs)
  return jumpMs < 1000 ? 0 : jumpMs
}

const units = [
  ['d', 86_400],
  ['h', 3600],
  ['min', 60],
  ['s', 1],
] as const

/** A duration in its two largest units, such as `3 d 4 h`. */
export const formatDuration = (ms: number): string => {
  let seconds = Math.max(0, Math.floor(ms / 1000))
  const parts: string[] = []
  for (const [unit, size] of units) {
    const count = Math.floor(seconds / size)
    seconds -= count * size
    if (count > 0 || parts.length > 0 || unit === 's') parts.push(`${count} ${unit}`)
  }
  return parts.slice(0, 2).join(' ')
}
