import * as E from 'fp-ts/lib/Either.js'
import type * as t from 'io-ts'
import { type Fault, fault, type HandWritten, handWritten, type Read } from './fault.js'

interface CountBrand {
  readonly Count: unique symbol
}

/** A whole number from 0 to `Number.MAX_SAFE_INTEGER`. */
export type Count = t.Branded<number, CountBrand>

/**
 * Whether a value is a count. JSON.parse returns Infinity for `1e999` and -0 for `-0`, and 1e300 is an integer. A single version like
 * that would hide all later ones.
 */
export const isCount = (input: unknown): input is Count =>
  typeof input === 'number' && Number.isSafeInteger(input) && input >= 0 && !Object.is(input, -0)

/** The fault of an invalid count: `out-of-bounds` for a number, otherwise `wrong-shape`. */
export const notCount = (what: string, input: unknown, path: Fault['path'] = []): E.Either<Fault, never> =>
  fault(what, input, path, typeof input === 'number' ? 'out-of-bounds' : 'wrong-shape')

/** A codec for counts. `what` describes the expected number in errors. */
export const countCodec = (what: string): HandWritten<Count, number> =>
  handWritten('Count', (input): Read<Count> => (isCount(input) ? E.right(input) : notCount(what, input)), Number)

/** The same for a number that may be left out. */
export const optionalCountCodec = (what: string): HandWritten<Count | undefined, number | undefined> => {
  const { read } = countCodec(what)
  return handWritten(
    'OptionalCount',
    (input): Read<Count | undefined> => (input === undefined ? E.right(undefined) : read(input)),
    (count) => count,
  )
}

/**
 * Rounds a duration to whole milliseconds, as messages carry it.
 *
 * @example wholeMs(1.6) // 2
 */
export const wholeMs = (ms: number): number => (ms > 0 ? Math.min(Math.round(ms), Number.MAX_SAFE_INTEGER) : 0)

export type Counts = readonly number[]

/** Reads a list of up to `most` counts. Digests contain such lists of a thousand numbers, so it is written by hand. */
export const readCounts = (what: string, input: unknown, most: number): Read<Counts> => {
  if (!Array.isArray(input)) return fault(`a list of ${what}`, input)
  if (input.length > most) return fault(`at most ${most} ${what}`, input, [], 'out-of-bounds')
  const counts: readonly unknown[] = input
  for (let i = 0; i < counts.length; i++) if (!isCount(counts[i])) return notCount(`one of ${what}`, counts[i], [i])
  return E.right(input as Counts)
}
