import { types } from 'node:util'
import { ValueError } from '../../../lib/errors.js'
import { show } from '../../../lib/show.js'
import type { Expiry } from '../contract/types.js'

const dayMs = 86_400_000

/** September 2001. A smaller number is a duration or Unix seconds, and never a time that has just passed. A larger one is no duration. */
const minUnixMs = 1e12

/** In how many milliseconds a value expires; `Infinity` for never, and 0 if its time has passed. Throws a `ValueError` if it is invalid. */
export const expiresInMs = (key: string, expiry: Expiry | undefined, wallMs: number): number => {
  if (expiry === undefined) return Infinity
  const inMs = isTtl(expiry) ? expiry.ttlMs : unixMsOf(expiry) - wallMs
  if (inMs === undefined) return Infinity
  const refusal = (problem: string): ValueError =>
    new ValueError(
      `cannot publish "${key}": the expiry ${show(expiry)} ${problem}; give { ttlMs: 10_000 }, a Date, or Unix ms like ` +
        `${isSimulated(wallMs) ? 'cluster' : 'Date'}.now() + 10_000, or leave it out for a value that stays`,
    )
  const isTime = typeof inMs === 'number' && Number.isSafeInteger(Math.ceil(wallMs + inMs))
  if (!isTime) throw refusal('is not a time')
  if (inMs <= 0 && typeof expiry === 'number' && expiry < minUnixMs)
    throw refusal('looks like a duration or Unix seconds')
  if (isTtl(expiry) && inMs > minUnixMs) throw refusal('looks like a point in time, but ttlMs is a duration')
  if (!isTtl(expiry) && isSimulated(wallMs) && isFromRealClock(unixMsOf(expiry), wallMs))
    throw refusal('comes from the real clock, but this node has a simulated one')
  return Math.max(0, inMs)
}

/** Reads a point in time that user code has given: a `Date` of any realm, or Unix ms. Anything else gives `NaN`. */
const unixMsOf = (time: unknown): number => {
  if (types.isDate(time)) return time.getTime()
  return typeof time === 'number' ? time : NaN
}

export const isTtl = (expiry: Expiry): expiry is Exclude<Expiry, number | Date> =>
  Object.hasOwn(Object(expiry) as object, 'ttlMs')

/** The wall clock of a real node is `Date.now()`. */
const isSimulated = (wallMs: number): boolean => Math.abs(Date.now() - wallMs) > 30 * dayMs

/**
 * Recognizes `Date.now() + 3000` in a test, where that value would never expire. A fixed date and a long offset from the simulated
 * clock are whole minutes. They stay valid, so that a correct test does not fail when the real date comes near.
 */
const isFromRealClock = (atMs: number, wallMs: number): boolean => {
  const isDeliberate = [atMs, atMs - wallMs].some((ms) => Math.round(ms) % 60_000 === 0)
  return !isDeliberate && Math.abs(atMs - Date.now()) < 8 * dayMs
}
