import { types } from 'node:util'
import { defaultMaxPayloadBytes, stringifyPayload } from '../../features/messages/for-features.js'

/** Transforms a value during parsing, like the second argument to `JSON.parse`. */
type Reviver = (this: unknown, key: string, value: unknown) => unknown

/** The prefix of an encoded `Date`. If an ordinary string starts with it, we double the prefix as an escape. */
const mark = '\0'

/**
 * Serializes a payload with its dates marked. Like `JSON.stringify`, it can return `undefined`, and throws on bigints
 * and cycles. Throws a `ValueError` if the payload is too large.
 */
export const encodePayload = (payload: unknown): string | undefined =>
  stringifyPayload(payload, defaultMaxPayloadBytes, markDates)

/**
 * A `JSON.stringify` replacer that marks dates. `toJSON` has already turned `value` into a string, so we look for the
 * `Date` on the parent object.
 */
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
