import { isDeepStrictEqual } from 'node:util'
import { isLeft } from 'fp-ts/lib/Either.js'
import type * as t from 'io-ts'
import type { Json } from '../../core/lib/json.js'
import { show, messageOf } from '../../lib/show.js'
import { isStandardSchema, type Schema, type StandardSchema } from './schema.js'

/** Converts the values of one key to and from JSON. Both methods throw if the value is invalid. */
export interface ValueCodec {
  readonly encode: (value: unknown) => unknown
  readonly decode: (json: Json) => unknown
}

/** The codec of values without a schema. */
export const anyValue: ValueCodec = { encode: (value) => value, decode: (json) => json }

/** The codec of an entry of the application's schema. */
export const valueCodecOf = (entry: Schema[string]): ValueCodec =>
  isStandardSchema(entry) ? ofStandardSchema(entry) : ofIoTs(entry)

const ofIoTs = (codec: t.Type<unknown>): ValueCodec => ({
  encode: (value) => {
    if (!isOf(codec, value)) throw new Error(`the schema wants ${codec.name}, not ${show(value)}`)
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

/** A guard that the application wrote may throw on values that it does not expect. */
const isOf = (codec: t.Type<unknown>, value: unknown): boolean => {
  try {
    return codec.is(value)
  } catch {
    return false
  }
}

/** The result of a Standard Schema validator. */
type Answer =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly { readonly message: string; readonly path?: readonly unknown[] | undefined }[] }

/**
 * Standard Schema has no encoder, so each reader applies the schema to what travels. That is the schema's output, which lacks the
 * properties that it strips. If the schema would change its own output again, the input travels, so that a transform is applied once.
 */
const ofStandardSchema = (schema: StandardSchema): ValueCodec => {
  const validate = (value: unknown): unknown => {
    const answer = schema['~standard'].validate(value) as Answer | Promise<Answer>
    if (answer instanceof Promise) {
      answer.catch(() => undefined)
      throw new Error('the schema validates asynchronously; use a synchronous one')
    }
    if (answer.issues === undefined) return answer.value
    const [issue] = answer.issues
    const at = issue?.path
      ?.map((part) => String(Object(part) === part ? (part as { key: unknown }).key : part))
      .join('.')
    throw new Error(`the schema refuses it: ${at ? `${at}: ` : ''}${issue?.message ?? 'no reason given'}`)
  }
  const isStable = (output: unknown): boolean => {
    try {
      return isDeepStrictEqual(validate(output), output)
    } catch {
      return false
    }
  }
  const encode = (input: unknown): unknown => {
    const output = validate(input)
    return output === input || isStable(output) ? output : input
  }
  return { encode, decode: validate }
}
