import { types } from 'node:util'
import { ValueError } from '../../../lib/errors.js'
import { show } from '../../../lib/show.js'
import type { Expiry } from '../contract/types.js'

const dayMs = 86_400_000

/**
 * The smallest plausible Unix timestamp in milliseconds (September 2001). Anything smaller is probably a duration or a
 * timestamp in seconds, and anything larger is implausible as a duration.
 */
const minUnixMs = 1e12

/**
 * The clock that a simulated node's expiries must not come from. A marble test replaces both methods, because it
 * simulates `Date`, and must fail even if a sink or a subscriber swallows the error.
 */
export const realClock = {
  now: (): number => Date.now(),
  refused: (_error: Error): void => undefined,
}

/**
 * Converts an expiry to milliseconds from now: `Infinity` for never, or 0 if it's in the past. Throws a `ValueError` if
 * it's invalid.
 */
export const expiresInMs = (key: string, expiry: Expiry | undefined, wallMs: number): number => {
  if (expiry === undefined) return Infinity
  const inMs = isTtl(expiry) ? expiry.ttlMs : unixMsOf(expiry) - wallMs
  if (inMs === undefined) return Infinity
  const refusal = (problem: string): ValueError =>
    new ValueError(
      `cannot publish "${key}": the expiry ${show(expiry)} ${problem}; pass { ttlMs: 10_000 }, a Date, or Unix ms like ` +
        `${isSimulated(wallMs) ? 'cluster' : 'Date'}.now() + 10_000, or omit it if the value should never expire`,
    )
  const isTime = typeof inMs === 'number' && Number.isSafeInteger(Math.ceil(wallMs + inMs))
  if (!isTime) throw refusal('is not a valid time')
  if (inMs <= 0 && typeof expiry === 'number' && expiry < minUnixMs)
    throw refusal('looks like a duration or Unix seconds')
  if (inMs <= 0 && isDateFromSeconds(unixMsOf(expiry))) throw refusal('looks like a Date made from Unix seconds')
  if (isMicroseconds(unixMsOf(expiry))) throw refusal('looks like Unix microseconds')
  if (isTtl(expiry) && inMs > minUnixMs) throw refusal('looks like a point in time, but ttlMs is a duration')
  if (!isTtl(expiry) && isSimulated(wallMs) && isFromRealClock(unixMsOf(expiry), wallMs)) {
    const error = refusal('comes from the real clock, but this node uses a simulated clock')
    realClock.refused(error)
    throw error
  }
  return Math.max(0, inMs)
}

/** Whether a time is in 1970. We spare `new Date(0)`, which is a common way to say "in the past". */
const isDateFromSeconds = (atMs: number): boolean => atMs > 0 && atMs < 365 * dayMs

/** Whether a time makes sense as microseconds, from 2001 to 2096. Larger ones, like the last `Date`, mean "never". */
const isMicroseconds = (atMs: number): boolean => atMs >= 1000 * minUnixMs && atMs < 4000 * minUnixMs

/** Converts a `Date` from any realm, or a number, to Unix milliseconds. Returns `NaN` for anything else. */
const unixMsOf = (time: unknown): number => {
  if (types.isDate(time)) return time.getTime()
  return typeof time === 'number' ? time : NaN
}

export const isTtl = (expiry: Expiry): expiry is Exclude<Expiry, number | Date> => 'ttlMs' in (Object(expiry) as object)

/** Detects a simulated clock by how far it is from the real one. */
const isSimulated = (wallMs: number): boolean => Math.abs(realClock.now() - wallMs) > 30 * dayMs

/**
 * Detects expiries like `Date.now() + 3000` in a simulation, whose clock would never reach them. We recognize them by
 * how close they are to the real time.
 *
 * A correct test's expiry could also be close to the real time by coincidence, making the test fail on certain dates.
 * To avoid that, we allow whole minutes, which suggest a fixed date or a long offset from the simulated clock.
 */
const isFromRealClock = (atMs: number, wallMs: number): boolean => {
  const isDeliberate = [atMs, atMs - wallMs].some((ms) => Math.round(ms) % 60_000 === 0)
  return !isDeliberate && Math.abs(atMs - realClock.now()) < 8 * dayMs
}
