import { types } from 'node:util'

/** Reads a point in time that user code has given: a `Date` of any realm, or Unix ms. Anything else gives `NaN`. */
export const unixMsOf = (time: unknown): number => {
  if (types.isDate(time)) return time.getTime()
  return typeof time === 'number' ? time : NaN
}
