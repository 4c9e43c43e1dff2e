import { uptime } from 'node:os'
import { type Clock, type Instant, minSuspensionMs, suspendedMsBetween } from '../../../lib/pure/clock.js'

/** How often we compare the uptime with the monotonic clock, so that their drift never adds up to look like sleep. */
const comparisonIntervalMs = 60_000

/**
 * Creates the default clock. A suspend and a clock correction both make the wall clock jump, but only a suspend makes
 * the system's uptime jump too. Reading the uptime takes a system call, so we rarely do it unless there's a jump.
 */
export const systemClock = (): Clock => {
  let last: Instant = { monotonicMs: performance.now(), wallMs: Date.now() }
  let compared = compareUptime(last)
  let sleptMs = 0
  return () => {
    const now = { monotonicMs: performance.now(), wallMs: Date.now(), sleptMs }
    const jumpMs = suspendedMsBetween(last, now)
    if (jumpMs > 0 || now.monotonicMs - compared.atMs >= comparisonIntervalMs) {
      const before = compared
      compared = compareUptime(now)
      const gainedMs = compared.aheadMs - before.aheadMs
      if (gainedMs > minSuspensionMs) sleptMs += Math.min(jumpMs, gainedMs)
      now.sleptMs = sleptMs
    }
    last = now
    return now
  }
}

/** Measures how far the uptime is ahead of the monotonic clock. That's `NaN` in a sandbox that hides the uptime. */
const compareUptime = ({ monotonicMs }: Instant): { readonly atMs: number; readonly aheadMs: number } => {
  try {
    return { atMs: monotonicMs, aheadMs: uptime() * 1000 - monotonicMs }
  } catch {
    return { atMs: monotonicMs, aheadMs: NaN }
  }
}
