import { isLeft } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'

// The io-ts combinators that input from the network needs beyond the standard ones.
//
// `validate` of io-ts allocates a path for each value, and a message may hold thousands of values. So `list` and `tuple` first try
// `is`, which allocates nothing. That is enough for a codec that converts nothing.

const convertsNothing = (codec: t.Mixed): boolean => codec.encode === t.identity

/** A value that passes a test. An error reads "expected `name`". */
export const guard = <A>(name: string, test: (input: unknown) => boolean): t.Type<A> => {
  const is = test as t.Is<A>
  return new t.Type(
    name,
    is,
    (input, context) => (is(input) ? t.success(input) : t.failure(input, context)),
    t.identity,
  )
}

/** A property, or a part at the end of a tuple, that may be left out. */
export const optional = <A, O>(codec: t.Type<A, O>): t.Type<A | undefined, O | undefined> =>
  new t.Type<A | undefined, O | undefined>(
    codec.name,
    (input): input is A | undefined => input === undefined || codec.is(input),
    (input, context) => (input === undefined ? t.success(undefined) : codec.validate(input, context)),
    convertsNothing(codec)
      ? (codec.encode as t.Encode<A | undefined, O>)
      : (value) => (value === undefined ? undefined : codec.encode(value)),
  )

/** Like `t.readonlyArray`, but it stops at the first error. Otherwise the errors could take far more memory than the input. */
export const list = <A, O>(item: t.Type<A, O>): t.Type<readonly A[], readonly O[]> => {
  const { is, encode } = t.readonlyArray(item)
  const validate: t.Validate<unknown, readonly A[]> = (input, context) => {
    if (!Array.isArray(input)) return t.failure(input, context)
    if (convertsNothing(item) && is(input)) return t.success(input)
    const items: A[] = []
    for (const part of input as readonly unknown[]) {
      const result = item.validate(part, context)
      // Only the invalid item needs its own path, so it is validated twice.
      if (isLeft(result)) {
        return item.validate(part, t.appendContext(context, String(items.length), item)) as typeof result
      }
      items.push(result.right)
    }
    return t.success(items)
  }
  return new t.Type('a list', is, validate, encode)
}

/** The values of a tuple's parts. */
type Values<Parts> = Parts extends readonly [infer First extends t.Mixed, ...infer Rest]
  ? undefined extends t.TypeOf<First>
    ? readonly [t.TypeOf<First>?, ...Values<Rest>]
    : readonly [t.TypeOf<First>, ...Values<Rest>]
  : readonly []

/** Like `t.tuple`, but its last parts may be `optional`, and it refuses additional parts. */
export const tuple = <const Parts extends readonly t.Mixed[]>(
  name: string,
  parts: Parts,
): t.Type<Values<Parts>, unknown> => {
  // The types of `t.tuple` end at five parts.
  const standard = t.tuple(parts as unknown as [t.Mixed]) as unknown as t.Type<Values<Parts>, unknown>
  const fits = (input: unknown): input is readonly unknown[] => Array.isArray(input) && input.length <= parts.length
  const is = (input: unknown): input is Values<Parts> => {
    if (!fits(input)) return false
    for (let i = 0; i < parts.length; i++) if (!(parts[i] as t.Mixed).is(input[i])) return false
    return true
  }
  const validate: t.Validate<unknown, Values<Parts>> = (input, context) => {
    if (convertsNothing(standard) && is(input)) return t.success(input)
    return fits(input) ? standard.validate(input, context) : t.failure(input, context)
  }
  return new t.Type(name, is, validate, standard.encode)
}

/** The result of a conversion whose input has the right shape, but breaks a rule. */
export class Invalid {
  constructor(readonly reason: string) {}
}

interface Conversion<Wire, A> {
  readonly decode: (wire: Wire) => NoInfer<A> | Invalid
  readonly encode: (value: A) => NoInfer<Wire>
}

/** Converts between a shape on the wire and a type of the core. The result has no type guard, so keep it out of `t.union`. */
export const converted = <Wire, A>(
  shape: t.Type<Wire, unknown>,
  { decode, encode }: Conversion<Wire, A>,
): t.Type<A, unknown> =>
  new t.Type<A, unknown>(
    shape.name,
    (_): _ is A => false,
    (input, context) => {
      const wire = shape.validate(input, context)
      if (isLeft(wire)) return wire
      const value = decode(wire.right)
      return value instanceof Invalid ? t.failure(input, context, value.reason) : t.success(value)
    },
    (value) => shape.encode(encode(value)),
  )

/**
 * The first error as one line for a log. The other errors usually follow from it.
 *
 * @example 'rows[3][2]: expected a heartbeat, got -1'
 */
export const firstError = (errors: t.Errors): string => {
  const { context, message, value } = errors[0] as t.ValidationError
  const path = context.map(({ key }) => (/^\d+$/.test(key) ? `[${key}]` : key)).join('')
  const reason = message ?? `expected ${(context.at(-1) as t.ContextEntry).type.name}, got ${describe(value)}`
  return path === '' ? reason : `${path}: ${reason}`
}

const maxQuotedLength = 40

/** Describes untrusted input briefly, and in printable ASCII only. */
export const describe = (value: unknown): string => {
  if (value === undefined) return 'nothing'
  if (value === null || typeof value === 'boolean') return String(value)
  if (typeof value === 'number') return Object.is(value, -0) ? '-0' : String(value)
  if (Array.isArray(value)) return `an array of ${value.length}`
  if (typeof value !== 'string') return 'an object'
  const quoted = JSON.stringify(value.slice(0, maxQuotedLength)).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return value.length > maxQuotedLength ? `${quoted}... (${value.length} characters)` : quoted
}
