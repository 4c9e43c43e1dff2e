import { isDeepStrictEqual, types } from 'node:util'
import { isLeft } from 'fp-ts/lib/Either.js'
import type * as t from 'io-ts'
import { copyJson, freezeDecoded, isOrdinary, type Json } from '../../../lib/pure/json.js'
import { ConfigError } from '../../../lib/errors.js'
import { checkKeysOrFamilies, isFamily, matchesKey } from '../../../lib/key-family.js'
import { isStandardSchema, type Schema, type StandardSchema } from '../../../lib/schema.js'
import { messageOf, show } from '../../../lib/show.js'

/** Converts the values of one key to and from JSON. Both methods throw if the value is invalid. */
export interface ValueCodec {
  readonly encode: (value: unknown) => unknown
  readonly decode: (json: Json) => unknown
  /** The default of the schema, if it has one. Always the same frozen value. */
  readonly fallback?: () => unknown
}

export const anyValue: ValueCodec = { encode: (value) => value, decode: (json) => json }

export const valueCodecOf = (entry: Schema[string]): ValueCodec => {
  const codec = isStandardSchema(entry) ? ofStandardSchema(entry) : ofIoTs(entry)
  let absent: { readonly value: unknown } | undefined
  const fallback = (): unknown => {
    absent ??= { value: freezeDecoded(defaultOf(codec)) }
    return absent.value
  }
  return { ...codec, fallback }
}

/** Finds the codec of a key in a schema: its own, or that of its family. */
export class KeyCodecs {
  /** The keys and families of the schema. */
  readonly names: readonly string[]
  readonly #families: readonly string[]
  readonly #byName: ReadonlyMap<string, ValueCodec>

  /** Throws a `ConfigError` if a name is an unknown kind of pattern, or a key would have two codecs. */
  constructor(schema: Schema) {
    this.names = Object.keys(schema)
    checkKeysOrFamilies('option "schema"', this.names)
    this.#families = this.names.filter(isFamily)
    this.#byName = new Map(Object.entries(schema).map(([name, entry]) => [name, valueCodecOf(entry)]))
    for (const family of this.#families) {
      const other = this.names.find((name) => name !== family && matchesKey(family, name))
      if (other !== undefined)
        throw new ConfigError(`option "schema": the family ${show(family)} includes ${show(other)}; rename one of them`)
    }
  }

  get(key: string): ValueCodec | undefined {
    return this.#byName.get(this.#families.find((family) => matchesKey(family, key)) ?? key)
  }
}

/** The result for `undefined`, unless the schema has only coerced that to the text "undefined", as `z.coerce.string()` does. */
const defaultOf = ({ decode }: ValueCodec): unknown => {
  const [value, asText, other] = [undefined, 'undefined', 'other'].map((input) => attempt(() => decode(input as Json)))
  return isDeepStrictEqual(value, asText) && !isDeepStrictEqual(value, other) ? undefined : value
}

/** The result of code of the application, or `undefined` if it throws. */
const attempt = <T>(run: () => T): T | undefined => {
  try {
    return run()
  } catch {
    return undefined
  }
}

const ofIoTs = (codec: t.Type<unknown>): ValueCodec => ({
  encode: (value) => {
    if (!attempt(() => codec.is(value))) {
      const field = attempt(() => invalidField(errorsOfWritten(codec, value)))
      if (field === undefined) throw new Error(`the schema wants ${codec.name}, not ${show(value)}`)
      throw new Error(`the schema wants ${field.type.name} at ${show(field.key)}, not ${show(field.actual)}`)
    }
    try {
      const encoded = codec.encode(value)
      refuseDroppedKeys(codec, value, encoded)
      return encoded
    } catch (cause) {
      throw new Error(`encoding it as ${codec.name} failed: ${messageOf(cause)}`, { cause })
    }
  },
  decode: (json) => {
    const decoded = codec.decode(json)
    if (!isLeft(decoded)) return decoded.right
    const field = invalidField(decoded.left)
    throw new Error(field === undefined ? `it is not ${codec.name}` : `${show(field.key)} is not ${field.type.name}`)
  },
})

/** Only `decode` says where a value is wrong. It also refuses valid parts that are not encoded yet, such as a `Date`. */
const errorsOfWritten = (codec: t.Type<unknown>, value: unknown): t.Errors => {
  const decoded = codec.decode(value)
  const isValid = ({ type, actual }: t.ContextEntry): boolean => (type as typeof type & Pick<t.Mixed, 'is'>).is(actual)
  return isLeft(decoded) ? decoded.left.filter(({ context }) => !context.some(isValid)) : []
}

/** The deepest field with an error, with its path as the key: `owner.mail`. `undefined` if the value is wrong as a whole. */
const invalidField = (errors: t.Errors): t.ContextEntry | undefined => {
  const paths = errors.map(({ context }) => fieldsOf(context))
  const path = paths.reduce((longest, other) => (other.length > longest.length ? other : longest), [])
  const field = path.at(-1)
  return field && { ...field, key: path.map(({ key }) => key).join('.') }
}

/** A context also lists the members of unions and intersections. Those have the same value as the entry before them. */
const fieldsOf = (context: t.Context): t.Context =>
  context.filter(({ actual }, i) => i > 0 && !Object.is(actual, context[i - 1]?.actual))

/** Standard Schema allows a segment of a path to be a key, or an object with a key. */
const keyOf = (segment: unknown): string =>
  String(Object(segment) === segment ? (segment as { key: unknown }).key : segment)

type ValidationResult =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly { readonly message: string; readonly path?: readonly unknown[] | undefined }[] }

/**
 * Standard Schema has no encoder, so each reader applies the schema to what travels. The writer therefore sends something that the
 * schema turns into the same output as the input. It prefers what lacks the properties that the schema strips.
 */
const ofStandardSchema = (schema: StandardSchema): ValueCodec => {
  const validate = (value: unknown): unknown => {
    const answer = schema['~standard'].validate(value) as ValidationResult | Promise<ValidationResult>
    if (types.isPromise(answer)) {
      answer.catch(() => undefined)
      throw new Error('the schema returned a promise: one of its checks or transforms has thrown, or is asynchronous')
    }
    if (answer.issues === undefined) return answer.value
    const { message = 'no reason given', path = [] } = answer.issues[0] ?? {}
    const at = Array.from(path, keyOf).join('.')
    throw new Error(`the schema refuses it: ${at ? `${at}: ` : ''}${message}`)
  }
  const encode = (input: unknown): unknown => {
    const output = validate(input)
    if (isDeepStrictEqual(output, input)) return output
    const readsAsOutput = (sent: unknown) => attempt(() => isDeepStrictEqual(validate(sent), output))
    const json = attempt(() => copyJson(output, maxDepth))
    if (json !== undefined && readsAsOutput(json)) return json
    const shaped = shapedLike(output, input)
    return readsAsOutput(shaped) ? shaped : input
  }
  return { encode, decode: validate }
}

/** No entry point takes a deeper value. */
const maxDepth = 1000

/** The values of the input under the keys of the output. A key that only the output has keeps its default, which may be random. */
const shapedLike = (output: unknown, input: unknown): unknown => {
  if (Array.isArray(output) && Array.isArray(input)) return input.map((item, i) => shapedLike(output[i], item))
  if (!isRecord(output) || !isRecord(input)) return input === undefined ? output : input
  return Object.fromEntries(Object.entries(output).map(([key, part]) => [key, shapedLike(part, input[key])]))
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && isOrdinary(value)

/** The properties in which the combinators of io-ts keep their parts. */
interface Combinator extends t.Mixed {
  readonly _tag?: string
  readonly type?: Combinator
  readonly types?: readonly Combinator[]
  readonly props?: Readonly<Record<string, Combinator>>
  readonly domain?: Combinator
  readonly codomain?: Combinator
}

/** Throws if a `t.record`, at any depth, has left out a key while it encoded a value. Its `is` accepts such a value. */
const refuseDroppedKeys = (codec: Combinator | undefined, value: unknown, encoded: unknown): void => {
  if (codec === undefined || value === encoded || !isObject(value) || !isObject(encoded)) return
  for (const inner of codecsOfWhole(codec, value)) refuseDroppedKeys(inner, value, encoded)
  for (const key of Object.keys(value)) {
    if (codec.domain?.is(key) === false && !Object.hasOwn(encoded, key)) {
      const advice = 'the keys of an object are strings, so use t.record(t.string, ...), or leave that key out'
      throw new Error(`a record would drop the key ${show(key)}; ${advice}`)
    }
    refuseDroppedKeys(codecOfPart(codec, key), value[key], encoded[key])
  }
}

/** The codecs to which a combinator passes the whole value. */
const codecsOfWhole = ({ _tag, type, types = [] }: Combinator, value: unknown): readonly (Combinator | undefined)[] => {
  if (_tag === 'UnionType') return [types.find((member) => member.is(value))]
  if (_tag === 'IntersectionType') return types
  return isArrayTag(_tag) ? [] : [type]
}

const codecOfPart = ({ _tag, type, types, props, codomain }: Combinator, key: string): Combinator | undefined => {
  if (_tag === 'TupleType') return types?.[Number(key)]
  return isArrayTag(_tag) ? type : (codomain ?? props?.[key])
}

const isArrayTag = (tag: string | undefined): boolean => tag === 'ArrayType' || tag === 'ReadonlyArrayType'

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null
