import * as E from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import type { WireError } from '../../../core/protocol/codec.js'

/** The first error in an input. */
export interface Fault {
  /** `out-of-bounds`: the type is correct, but the value exceeds a limit. `wrong-shape`: everything else. */
  readonly kind: WireError['kind']
  /** For example `expected a generation, got 1e300`. */
  readonly detail: string
  /** The path from the input to the error. */
  readonly path: readonly (string | number)[]
}

/** The result of a reader. */
export type Read<A> = E.Either<Fault, A>

/** An io-ts error with the kind of the fault. */
interface KindedError extends t.ValidationError {
  readonly kind: WireError['kind']
}

const longestEcho = 40

/**
 * Describes an input for an error message: short, and with printable ASCII only.
 *
 * @example describe(['a', 'b']) // 'an array of 2'
 */
export const describe = (value: unknown): string => {
  if (value === undefined) return 'nothing'
  if (value === null || typeof value === 'boolean') return String(value)
  if (typeof value === 'number') return Object.is(value, -0) ? '-0' : String(value)
  if (Array.isArray(value)) return `an array of ${value.length}`
  if (typeof value !== 'string') return 'an object'
  const shown = JSON.stringify(value.slice(0, longestEcho)).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return value.length > longestEcho ? `${shown}... (${value.length} characters)` : shown
}

/**
 * The fault of an input that is not what was expected.
 *
 * @example fault('a generation', 1e300, ['rows', 3, 1])
 */
export const fault = (
  expected: string,
  got: unknown,
  path: Fault['path'] = [],
  kind: WireError['kind'] = 'wrong-shape',
): E.Either<Fault, never> => E.left({ kind, path, detail: unexpected(expected, got) })

/** The same fault, with one more step at the start of its path. */
export const within = (key: string | number, { kind, detail, path }: Fault): E.Either<Fault, never> =>
  E.left({ kind, detail, path: [key, ...path] })

/**
 * Makes an io-ts codec from a reader and a writer. Combinators of io-ts allocate a context for each part, which is too slow for parts
 * that a message contains thousands of times.
 */
export const handWritten = <A, O>(
  name: string,
  read: (input: unknown) => Read<A>,
  write: (value: A) => O,
): HandWritten<A, O> => new HandWritten(name, read, write)

/** An io-ts codec that also reads without a context. */
export class HandWritten<A, O> extends t.Type<A, O> {
  constructor(
    name: string,
    readonly read: (input: unknown) => Read<A>,
    write: (value: A) => O,
  ) {
    super(
      name,
      (input): input is A => survives(() => E.isRight(read(write(input as A)))),
      (input, context) => {
        const result = read(input)
        return E.isRight(result) ? result : failed(result.left, input, context)
      },
      write,
    )
  }
}

/** The first io-ts error as one line with its path. The others usually follow from it. */
export const firstError = (errors: t.Errors): WireError => {
  const [first] = errors
  if (first === undefined) return { kind: 'wrong-shape', detail: 'not a message' }
  const kind = 'kind' in first ? (first as KindedError).kind : 'wrong-shape'
  const expected = first.context.at(-1)?.type.name ?? 'something else'
  const what = first.message ?? unexpected(expected, first.value)
  const where = pathOf(first.context)
  return { kind, detail: where === '' ? what : `${where}: ${what}` }
}

/** Whether a check passes without an exception. A writer may throw if its input has another type. */
export const survives = (check: () => boolean): boolean => {
  try {
    return check()
  } catch {
    return false
  }
}

const unexpected = (expected: string, got: unknown): string => `expected ${expected}, got ${describe(got)}`

/** Converts a fault to an io-ts error. */
export const failed = ({ kind, detail, path }: Fault, value: unknown, context: t.Context): t.Validation<never> => {
  const inner = path.map((key) => ({ key: String(key), type: t.unknown }))
  const error: KindedError = { kind, message: detail, value, context: [...context, ...inner] }
  return t.failures([error])
}

const pathOf = (context: t.Context): string =>
  context
    .map(({ key }) => (/^\d+$/.test(key) ? `[${key}]` : key === '' ? '' : `.${key}`))
    .join('')
    .replace(/^\./, '')
