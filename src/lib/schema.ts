// Schema types and helpers. This file also runs in browsers, so it must not load Node modules or io-ts.
import type * as t from 'io-ts'
import type { Json } from './pure/json.js'
import { type KeysOf, matchesKey } from './key-family.js'

/**
 * A validator from any Standard Schema library (https://standardschema.dev), such as Zod, Valibot or ArkType. It must
 * be synchronous. Writers pass its input type, which must be JSON, and readers get its output type.
 */
export interface StandardSchema<T = unknown> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    readonly validate: (value: unknown) => unknown
    readonly types?: { readonly input: unknown; readonly output: T } | undefined
  }
}

export const isStandardSchema = (entry: unknown): entry is StandardSchema => {
  const { '~standard': standard } = Object(entry) as { readonly '~standard'?: unknown }
  return typeof standard === 'object' && standard !== null && 'validate' in standard
}

/** Whether the input is a single validator (io-ts or Standard Schema). */
export const isCodec = (input: unknown): boolean =>
  isStandardSchema(input) ||
  ['is', 'encode', 'decode'].every((method) => typeof Reflect.get(Object(input) as object, method) === 'function')

/** Returns extra advice if an invalid schema uses io-ts's experimental modules, whose codecs have no `is` method. */
export const schemaAdvice = (schema: unknown): string =>
  hasDecoder(schema, 2) ? `; io-ts/Codec and io-ts/Decoder are not supported, so use import * as t from 'io-ts'` : ''

/**
 * Searches for a decoder up to `depth` levels down. Request schemas have the deepest nesting:
 * `{ topic: { request, response } }`.
 */
const hasDecoder = (input: unknown, depth: number): boolean => {
  if (typeof input !== 'object' || input === null || isCodec(input)) return false
  if ('decode' in input && typeof input.decode === 'function') return true
  return depth > 0 && Object.values(input).some((part) => hasDecoder(part, depth - 1))
}

/** The error for passing a single validator as a {@link Schema}. A validator describes one value, not a set of keys. */
export const bareValidatorMessage =
  'option "schema" needs a plain object with a validator for each key, like { load: t.number }; for a t.type, pass its .props, and for a z.object, pass its .shape'

/**
 * Maps each key to an io-ts codec or Standard Schema validator. `'lease:*'` matches all keys starting with `lease:`.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- any codec will do: the value's type is inferred from it
export type Schema = { readonly [key: string]: t.Type<any, any> | StandardSchema }

/** Returns the validator for a key, falling back to the one for its key family. */
export const validatorOf = (schema: Schema, key: string): t.Type<unknown> | StandardSchema | undefined => {
  const name = Object.hasOwn(schema, key) ? key : Object.keys(schema).find((family) => matchesKey(family, key))
  return name === undefined ? undefined : schema[name]
}

/**
 * The type a validator accepts from writers (`input`) or returns to readers (`output`). For io-ts codecs, both are the
 * decoded type.
 */
export type TypeOf<E, Side extends 'input' | 'output'> = E extends StandardSchema
  ? NonNullable<E['~standard']['types']>[Side]
  : E extends t.Any
    ? t.TypeOf<E>
    : never

export type TypesOf<S, Side extends 'input' | 'output'> = string extends keyof S
  ? { readonly [key: string]: Json }
  : { readonly [K in keyof S as KeysOf<K>]: TypeOf<S[K], Side> }

/** The value types that readers get, by key. Without a schema, any key can hold any JSON. */
export type ValuesOf<S extends Schema> = TypesOf<S, 'output'>

/** The values that writers pass, by key. They differ from {@link ValuesOf} where the schema has a transform or a default. */
export type InputsOf<S extends Schema> = TypesOf<S, 'input'>
