import * as t from 'io-ts'
import { defaults } from '../api/options/config.js'
import { isWithinDepth } from '../core/lib/json.js'
import type { Json } from '../index.js'

/** The latest write of a key. */
export interface Entry {
  readonly key: string
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  readonly writerId: number
  /** A deletion has none. */
  readonly value?: Json
  /** From this Unix ms on, the entry is dead. A deletion is dead from its stamp on. */
  readonly expiresAt?: number
}

export const { maxDepth } = defaults.limits

/** The work of one turn of the event loop, and the size of one message. */
export const sliceBytes = 128 * 1024

/** An entry as it travels and as a file holds it. Names would be a third of a small entry. */
type Row = readonly [key: string, stamp: number, writerId: number, value?: Json | undefined, expiresAt?: number]

const isCount = (json: unknown): boolean => Number.isSafeInteger(json) && (json as number) >= 0

const isRow = (json: unknown): json is Row => {
  if (!Array.isArray(json)) return false
  const [key, stamp, writerId, value, expiresAt = 0] = json as unknown[]
  return typeof key === 'string' && [stamp, writerId, expiresAt].every(isCount) && isWithinDepth(value, maxDepth)
}

export const entryOf = (...[key, stamp, writerId, value, expiresAt = Infinity]: Row): Entry => {
  if (value === undefined) return { key, stamp, writerId, expiresAt: Math.floor(stamp / 1000) }
  return expiresAt === Infinity ? { key, stamp, writerId, value } : { key, stamp, writerId, value, expiresAt }
}

const rowOf = ({ key, stamp, writerId, value, expiresAt }: Entry): Row => {
  if (value === undefined) return [key, stamp, writerId]
  return expiresAt === undefined ? [key, stamp, writerId, value] : [key, stamp, writerId, value, expiresAt]
}

/** `undefined` unless the JSON is a list of rows. */
export const entriesOf = (json: unknown): Entry[] | undefined =>
  Array.isArray(json) && json.every(isRow) ? json.map((row) => entryOf(...row)) : undefined

export const entriesCodec = new t.Type<readonly Entry[], readonly Row[]>(
  'a list of entries',
  (entries): entries is Entry[] => Array.isArray(entries),
  (json, context) => {
    const entries = entriesOf(json)
    return entries === undefined ? t.failure(json, context) : t.success(entries)
  },
  (entries) => entries.map(rowOf),
)

export const textOf = (entries: readonly Entry[]): string => JSON.stringify(entries.map(rowOf))

/** `undefined` if the entry is a deletion or has expired. */
export const valueAt = (entry: Entry | undefined, wallMs: number): Json | undefined =>
  (entry?.expiresAt ?? Infinity) > wallMs ? entry?.value : undefined

export const bytesOf = (entry: Entry | undefined): number =>
  entry ? Buffer.byteLength(JSON.stringify(rowOf(entry))) : 0

/** Takes entries until they fill a slice. The others stay in the iterator. */
export const takeSlice = (entries: Iterator<Entry, unknown>): Entry[] => {
  const slice: Entry[] = []
  for (let bytes = 0, next; bytes < sliceBytes && (next = entries.next()).done !== true; bytes += bytesOf(next.value))
    slice.push(next.value)
  return slice
}

/** The entries as lines of JSON, one for each slice. */
export function* linesOf(entries: Iterator<Entry, unknown>): Generator<string> {
  for (let slice; (slice = takeSlice(entries)).length > 0;) yield `${textOf(slice)}\n`
}
