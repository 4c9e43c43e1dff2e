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

/** An io-ts codec or a Standard Schema validator for each key. `'lease:*'` stands for all keys that begin with `lease:`. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- any codec will do: the value's type is inferred from it
export type Schema = { readonly [key: string]: t.Type<any, any> | StandardSchema }

/** The option `schema` of a node: a {@link Schema}, or an io-ts `t.type` or `t.partial` whose properties are the keys. */
export type GossipSchema = Schema | { readonly _tag: 'InterfaceType' | 'PartialType'; readonly props: Schema }

export const schemaByKey = (schema: GossipSchema): Schema =>
  schema._tag === 'InterfaceType' || schema._tag === 'PartialType' ? (schema.props as Schema) : (schema as Schema)

/** The validator of a key: its own, or that of its family. */
export const validatorOf = (schema: GossipSchema, key: string): t.Type<unknown> | StandardSchema | undefined => {
  const byKey = schemaByKey(schema)
  const name = Object.hasOwn(byKey, key) ? key : Object.keys(byKey).find((family) => matchesKey(family, key))
  return name === undefined ? undefined : byKey[name]
}

/** What one validator takes from a writer (`input`), or gives to a reader (`output`). An io-ts codec encodes what it has decoded. */
export type TypeOf<E, Side extends 'input' | 'output'> = E extends StandardSchema
  ? NonNullable<E['~standard']['types']>[Side]
  : E extends t.Any
    ? t.TypeOf<E>
    : never

export type TypesOf<S, Side extends 'input' | 'output'> = S extends {
  readonly _tag: string
  readonly props: infer Props
}
  ? TypesOf<Props, Side>
  : string extends keyof S
    ? { readonly [key: string]: Json }
    : { readonly [K in keyof S as KeysOf<K>]: TypeOf<S[K], Side> }

/** The values that readers get, by key. Without a schema: any JSON under any key. */
export type ValuesOf<S extends GossipSchema> = TypesOf<S, 'output'>

/** The values that writers pass, by key. They differ from {@link ValuesOf} where the schema has a transform or a default. */
export type InputsOf<S extends GossipSchema> = TypesOf<S, 'input'>
