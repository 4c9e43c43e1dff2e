// The forms and types of a schema. Browsers get this file, too, so it loads neither Node nor io-ts.
import type * as t from 'io-ts'
import type { Json } from './pure/json.js'
import { type KeysOf, matchesKey } from './key-family.js'

/**
 * A validator of any library that implements Standard Schema (https://standardschema.dev), for example Zod, Valibot or ArkType. It
 * must answer synchronously. A writer passes its input, which must be JSON, and each reader gets its output.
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

/** Whether the input is one validator: an io-ts codec or a Standard Schema validator. */
export const isCodec = (input: unknown): boolean =>
  isStandardSchema(input) ||
  ['is', 'encode', 'decode'].every((method) => typeof Reflect.get(Object(input) as object, method) === 'function')

/** The end of an error about an invalid schema. The experimental modules of io-ts also call their values codecs, but those lack `is`. */
export const schemaAdvice = (schema: unknown): string =>
  hasDecoder(schema, 2) ? `; io-ts/Codec and io-ts/Decoder are not supported, so use import * as t from 'io-ts'` : ''

/** The deepest validators are those of a request: `{ topic: { request, response } }`. */
const hasDecoder = (input: unknown, depth: number): boolean => {
  if (typeof input !== 'object' || input === null || isCodec(input)) return false
  if ('decode' in input && typeof input.decode === 'function') return true
  return depth > 0 && Object.values(input).some((part) => hasDecoder(part, depth - 1))
}

/** The error for one validator in the place of a {@link Schema}. A validator always describes one value, and never the keys. */
export const bareValidatorMessage =
  'option "schema" needs a plain object with a validator for each key, like { load: t.number }; of a t.type, pass its .props, and of a z.object, its .shape'

/** An io-ts codec or a Standard Schema validator for each key. `'lease:*'` stands for all keys that begin with `lease:`. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- any codec will do: the value's type is inferred from it
export type Schema = { readonly [key: string]: t.Type<any, any> | StandardSchema }

/** The validator of a key: its own, or that of its family. */
export const validatorOf = (schema: Schema, key: string): t.Type<unknown> | StandardSchema | undefined => {
  const name = Object.hasOwn(schema, key) ? key : Object.keys(schema).find((family) => matchesKey(family, key))
  return name === undefined ? undefined : schema[name]
}

/** What one validator takes from a writer (`input`), or gives to a reader (`output`). An io-ts codec encodes what it has decoded. */
export type TypeOf<E, Side extends 'input' | 'output'> = E extends StandardSchema
  ? NonNullable<E['~standard']['types']>[Side]
  : E extends t.Any
    ? t.TypeOf<E>
    : never

export type TypesOf<S, Side extends 'input' | 'output'> = string extends keyof S
  ? { readonly [key: string]: Json }
  : { readonly [K in keyof S as KeysOf<K>]: TypeOf<S[K], Side> }

/** The values that readers get, by key. Without a schema: any JSON under any key. */
export type ValuesOf<S extends Schema> = TypesOf<S, 'output'>

/** The values that writers pass, by key. They differ from {@link ValuesOf} where the schema has a transform or a default. */
export type InputsOf<S extends Schema> = TypesOf<S, 'input'>
