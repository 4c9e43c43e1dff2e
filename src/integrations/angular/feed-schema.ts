// Types and decoding for the values a browser receives, with or without a schema.
import { freezeDecoded, type Json } from '../../lib/pure/json.js'
import type { KeysOf } from '../../lib/key-family.js'
import { isStandardSchema, type Schema, type StandardSchema, type TypeOf, validatorOf } from '../../lib/schema.js'
import type { Decode } from './feed-state.js'

/**
 * The JSON form in which a feed delivers `T`: a `Date` or bigint becomes a string, and a `Set` or `Map` becomes an
 * array.
 */
export type AsJson<T> = T extends Json
  ? T
  : T extends { toJSON(): infer Result }
    ? Result
    : T extends bigint
      ? string
      : T extends ReadonlySet<unknown> | ReadonlyMap<unknown, unknown>
        ? readonly AsJson<T extends Iterable<infer Item> ? Item : never>[]
        : T extends object
          ? { [K in keyof T]: AsJson<T[K]> }
          : T

/** The value types to use when the codecs aren't known. Non-JSON parts, such as a `Date`, become `unknown`. */
export type JsonParts<T> = {
  [K in keyof T]: [T[K]] extends [AsJson<T[K]>]
    ? T[K]
    : [Extract<T[K], bigint | { toJSON: unknown } | { has(key: never): boolean }>] extends [never]
      ? JsonParts<T[K]>
      : unknown
}

/** The value types that a browser receives with this schema, by key. */
export type FeedValuesOf<S> = {
  readonly [K in keyof S as KeysOf<K>]: S[K] extends StandardSchema
    ? AsJson<TypeOf<S[K], 'output'>>
    : TypeOf<S[K], 'output'>
}

/**
 * Returns a decoder that hides invalid values, as a node does. Only the first error from each codec is reported, since
 * the error would otherwise repeat every time the value is renewed.
 */
export const decoderOf = (schema: Schema, report: (error: Error) => void): Decode => {
  const reported = new Set<unknown>()
  return (key, json) => {
    const validator = validatorOf(schema, key)
    // Don't validate again. The server sent the validator's output, and a validator that transforms its input may
    // reject its own output.
    if (isStandardSchema(validator)) return json
    try {
      const decoded = validator?.decode(json)
      if (decoded?._tag === 'Right') return freezeDecoded(decoded.right, json)
      throw new Error(validator === undefined ? 'the key is unknown' : `the value is not ${validator.name}`)
    } catch (cause) {
      const message = `ignoring a value for "${key}" that doesn't match this page's schema; pass the server's schema to provideGossip, or reload the page`
      if (!reported.has(validator)) report(new Error(message, { cause }))
      reported.add(validator)
      return undefined
    }
  }
}
