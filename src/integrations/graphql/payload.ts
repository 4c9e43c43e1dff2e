import { types } from 'node:util'

/** Converts a value while a payload is read, like the second argument of `JSON.parse`. */
type Reviver = (this: unknown, key: string, value: unknown) => unknown

/** The prefix of an encoded `Date`. A string that begins with it is escaped with a second one. */
const mark = '\0'

/**
 * Serializes a payload with its dates marked. Like `JSON.stringify`, it can return `undefined`, and throws on bigints
 * and cycles.
 */
export const encodePayload = (payload: unknown): string | undefined => JSON.stringify(payload, markDates)

/** `JSON.stringify` has called `toJSON` already, so only the parent object still has the `Date`. */
function markDates(this: Record<string, unknown>, key: string, value: unknown): unknown {
  if (typeof value !== 'string') return value
  return types.isDate(this[key]) || value.startsWith(mark) ? mark + value : value
}

/** Parses a payload, restoring dates before the reviver sees them. */
export const decodePayload = (json: string | undefined, reviver: Reviver | undefined): unknown => {
  if (json === undefined) return undefined
  return JSON.parse(json, function (this: unknown, key: string, value: unknown) {
    return reviver === undefined ? unmark(value) : reviver.call(this, key, unmark(value))
  })
}

const unmark = (value: unknown): unknown => {
  if (typeof value !== 'string' || !value.startsWith(mark)) return value
  const unprefixed = value.slice(mark.length)
  return unprefixed.startsWith(mark) ? unprefixed : new Date(unprefixed)
}
