import type * as t from 'io-ts'
import type { Json } from '../../core/lib/json.js'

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

/** Whether an option is an io-ts codec or a Standard Schema validator. */
export const isCodec = (input: unknown): boolean =>
  isStandardSchema(input) ||
  (typeof input === 'object' &&
    input !== null &&
    ['is', 'encode', 'decode'].every((method) => typeof (input as Record<string, unknown>)[method] === 'function'))

/** An io-ts codec or a Standard Schema validator for each key. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- any codec will do: the value's type is inferred from it
export type Schema = { readonly [key: string]: t.Type<any, any> | StandardSchema }

/** What one validator takes from a writer (`input`), or gives to a reader (`output`). An io-ts codec encodes what it has decoded. */
export type TypeOf<E, Side extends 'input' | 'output'> = E extends StandardSchema
  ? NonNullable<E['~standard']['types']>[Side]
  : E extends t.Any
    ? t.TypeOf<E>
    : never

type TypesOf<S extends Schema, Side extends 'input' | 'output'> = string extends keyof S
  ? { readonly [key: string]: Json }
  : { readonly [K in keyof S]: TypeOf<S[K], Side> }

/** The values that readers get, by key. Without a schema: any JSON under any key. */
export type ValuesOf<S extends Schema> = TypesOf<S, 'output'>

/** The values that writers pass, by key. They differ from {@link ValuesOf} where the schema has a transform or a default. */
export type InputsOf<S extends Schema> = TypesOf<S, 'input'>
