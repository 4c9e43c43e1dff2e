import { isDeepStrictEqual, types } from 'node:util'
import { isLeft } from 'fp-ts/lib/Either.js'
import type * as t from 'io-ts'
import { copyJson, isPlain, type Json } from '../../core/lib/json.js'
import { show, messageOf } from '../../lib/show.js'
import { isStandardSchema, type Schema, type StandardSchema } from './schema.js'

/** Converts the values of one key to and from JSON. Both methods throw if the value is invalid. */
export interface ValueCodec {
  readonly encode: (value: unknown) => unknown
  readonly decode: (json: Json) => unknown
  /** The default of the schema, if it has one. Always the same value. */
  readonly fallback?: () => unknown
}

/** The codec of values without a schema. */
export const anyValue: ValueCodec = { encode: (value) => value, decode: (json) => json }

/** The codec of an entry of the application's schema. */
export const valueCodecOf = (entry: Schema[string]): ValueCodec => {
  const codec = isStandardSchema(entry) ? ofStandardSchema(entry) : ofIoTs(entry)
  let absent: { readonly value: unknown } | undefined
  return { ...codec, fallback: () => (absent ??= { value: defaultOf(codec) }).value }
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
    if (!attempt(() => codec.is(value))) throw new Error(`the schema wants ${codec.name}, not ${show(value)}`)
    try {
      return codec.encode(value)
    } catch (cause) {
      throw new Error(`encoding it as ${codec.name} failed: ${messageOf(cause)}`, { cause })
    }
  },
  decode: (json) => {
    const decoded = codec.decode(json)
    if (isLeft(decoded)) throw new Error(`it is not ${codec.name}`)
    return decoded.right
  },
})

/** The result of a Standard Schema validator. */
type Answer =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly { readonly message: string; readonly path?: readonly unknown[] | undefined }[] }

/**
 * Standard Schema has no encoder, so each reader applies the schema to what travels. The writer therefore sends something that the
 * schema turns into the same output as the input. It prefers what lacks the properties that the schema strips.
 */
const ofStandardSchema = (schema: StandardSchema): ValueCodec => {
  const validate = (value: unknown): unknown => {
    const answer = schema['~standard'].validate(value) as Answer | Promise<Answer>
    if (types.isPromise(answer)) {
      answer.catch(() => undefined)
      throw new Error('the schema returned a promise: one of its checks or transforms has thrown, or is asynchronous')
    }
    if (answer.issues === undefined) return answer.value
    const [issue] = answer.issues
    const at = issue?.path
      ?.map((part) => String(Object(part) === part ? (part as { key: unknown }).key : part))
      .join('.')
    throw new Error(`the schema refuses it: ${at ? `${at}: ` : ''}${issue?.message ?? 'no reason given'}`)
  }
  const encode = (input: unknown): unknown => {
    const output = validate(input)
    if (isDeepStrictEqual(output, input)) return output
    const readsAsOutput = (sent: unknown) => attempt(() => isDeepStrictEqual(validate(sent), output))
    const isJson = attempt(() => copyJson(output, maxDepth)) !== undefined
    if (isJson && readsAsOutput(output)) return output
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
  typeof value === 'object' && value !== null && isPlain(value)
