import { isLeft, type Left } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'

// The io-ts combinators that input from the network needs beyond the standard ones.
//
// The combinators of io-ts allocate a path for each value, and a message may hold thousands of values. These add the path only to an
// error, and stop at the first one. Otherwise the errors could take far more memory than the input.

const convertsNothing = (codec: t.Mixed): boolean => codec.encode === t.identity

const noPath: t.Context = []

/** The error of a part, as an error of the whole. */
const within = (context: t.Context, key: string | number, type: t.Mixed, { left: errors }: Left<t.Errors>) =>
  t.failures<never>(
    errors.map((error) => ({ ...error, context: [...context, { key: String(key), type }, ...error.context] })),
  )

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

/** Like `t.readonlyArray`. */
export const list = <A, O>(item: t.Type<A, O>): t.Type<readonly A[], readonly O[]> => {
  const { is, encode } = t.readonlyArray(item)
  const validate: t.Validate<unknown, readonly A[]> = (input, context) => {
    if (!Array.isArray(input)) return t.failure(input, context)
    const items: A[] = []
    for (let i = 0; i < input.length; i++) {
      const result = item.validate(input[i], noPath)
      if (isLeft(result)) return within(context, i, item, result)
      items.push(result.right)
    }
    return t.success(items)
  }
  return new t.Type('a list', is, validate, encode)
}

/** Like `t.type`: it ignores unknown properties. */
export const object = <Props extends t.Props>(props: Props, name?: string): t.Type<t.TypeOfProps<Props>, unknown> => {
  const standard = t.type(props, name)
  const parts = Object.entries(props).map(([key, codec]) => ({ key, codec, converts: !convertsNothing(codec) }))
  const validate: t.Validate<unknown, t.TypeOfProps<Props>> = (input, context) => {
    if (!t.UnknownRecord.is(input)) return t.failure(input, context)
    const values = convertsNothing(standard) ? input : { ...input }
    for (const { key, codec, converts } of parts) {
      if (!converts && codec.is(input[key])) continue
      const result = codec.validate(input[key], noPath)
      if (isLeft(result)) return within(context, key, codec, result)
      values[key] = result.right
    }
    return t.success(values as t.TypeOfProps<Props>)
  }
  return new t.Type(standard.name, standard.is, validate, standard.encode)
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
  const converts = parts.map((part) => !convertsNothing(part))
  const isPlain = !converts.includes(true)
  const fits = (input: unknown): input is unknown[] => Array.isArray(input) && input.length <= parts.length
  const is = (input: unknown): input is Values<Parts> => fits(input) && parts.every((part, i) => part.is(input[i]))
  const validate: t.Validate<unknown, Values<Parts>> = (input, context) => {
    if (!fits(input)) return t.failure(input, context)
    const values = isPlain ? input : [...input]
    for (let i = 0; i < parts.length; i++) {
      const part = parts[i] as t.Mixed
      if (converts[i] === false && part.is(input[i])) continue
      const result = part.validate(input[i], noPath)
      if (isLeft(result)) return within(context, i, part, result)
      values[i] = result.right
    }
    return t.success(values as unknown as Values<Parts>)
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
