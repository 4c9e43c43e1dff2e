/**
 * A point in time, read from two clocks.
 *
 * Deadlines, intervals and ages use the monotonic clock, so a wall clock jump can't expire anything. The wall clock is
 * used for generations and for the timestamps that applications see.
 */
export interface Instant {
  /** Milliseconds on a clock that never goes back, from an arbitrary origin. */
  readonly monotonicMs: number
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: number
  /**
   * Milliseconds that the monotonic clock has missed while the machine was suspended, from an arbitrary origin. This
   * time counts toward the TTLs of the node's own values. Omit it if you can't tell.
   */
  readonly sleptMs?: number | undefined
}

export interface NodeInstant extends Instant {
  /**
   * Monotonic time, excluding periods when the process was paused or overloaded. Used for timeouts and failure
   * detection.
   */
  readonly awakeMs: number
}

/** Reads both clocks. */
export type Clock = () => Instant

/** The interval of the timer shared by a node's features. A subscriber's first tick may come sooner. */
export const tickMs = 1000

/** The latest time that a `Date` can hold (ECMAScript, "Time Values and Time Range"). */
const latestDateMs = 8.64e15

/** Converts a monotonic deadline to wall time, in whole milliseconds. The result always fits into a `Date`. */
export const wallTimeOf = (deadlineMs: number, { monotonicMs, wallMs }: Instant): number =>
  Math.min(latestDateMs, Math.round(wallMs + deadlineMs - monotonicMs))

/** The smallest wall clock jump that counts as a suspension. Smaller jumps are ordinary clock corrections. */
export const minSuspensionMs = 1000

/**
 * Estimates how long the machine was suspended between two instants. Suspending stops the monotonic clock but not the
 * wall clock, so it's indistinguishable from setting the wall clock forward.
 */
export const suspendedMsBetween = (before: Instant, now: Instant): number => {
  const jumpMs = now.wallMs - now.monotonicMs - (before.wallMs - before.monotonicMs)
  return jumpMs < minSuspensionMs ? 0 : jumpMs
}

/** Returns how long the machine is known to have been suspended between two instants, ignoring clock corrections. */
export const sleptMsBetween = (before: Instant, now: Instant): number => {
  const sleptMs = (now.sleptMs ?? 0) - (before.sleptMs ?? 0)
  return sleptMs < minSuspensionMs ? 0 : sleptMs
}

/**
 * Returns monotonic time plus the time that the machine was suspended. Use it to measure what carries on elsewhere while
 * this machine sleeps, such as a lease or a peer's clock.
 */
export const uptimeMsOf = ({ monotonicMs, sleptMs = 0 }: Instant): number => monotonicMs + sleptMs

/** Formats a duration in a suitable unit, such as `0.4 s` or `5 min`. */
export const formatDuration = (ms: number): string => {
  if (ms < 10_000) return `${Math.max(0, Math.round(ms / 100) / 10)} s`
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`
  if (ms < 2 * 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 2 * 86_400_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}
