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

export interface NodeInstant extends Instant {
  /** The monotonic clock without the time in which the process was paused or overloaded. It measures timeouts and the silence of peers. */
  readonly awakeMs: number
}

/** Reads both clocks. */
export type Clock = () => Instant

/** The interval of the timer that all features of a node share. The first tick of a subscriber may come earlier. */
export const tickMs = 1000

/** The latest time that a `Date` can hold (ECMAScript, "Time Values and Time Range"). */
const latestDateMs = 8.64e15

/** Converts a monotonic deadline to wall time, in whole milliseconds. The result always fits into a `Date`. */
export const wallTimeOf = (deadlineMs: number, { monotonicMs, wallMs }: Instant): number =>
  Math.min(latestDateMs, Math.round(wallMs + deadlineMs - monotonicMs))

/** Smaller jumps of the wall clock are ordinary corrections. */
const minSuspensionMs = 1000

/**
 * For how long the machine was suspended between two instants. Its monotonic clock stands still meanwhile, and its wall clock jumps
 * forward. A wall clock that somebody sets forward looks the same.
 */
export const suspendedMsBetween = (before: Instant, now: Instant): number => {
  const jumpMs = now.wallMs - now.monotonicMs - (before.wallMs - before.monotonicMs)
  return jumpMs < minSuspensionMs ? 0 : jumpMs
}

/** A duration in the one unit that suits it, such as `0.4 s` or `5 min`. */
export const formatDuration = (ms: number): string => {
  if (ms < 10_000) return `${Math.max(0, Math.round(ms / 100) / 10)} s`
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`
  if (ms < 2 * 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 2 * 86_400_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}
