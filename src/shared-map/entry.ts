import * as t from 'io-ts'
import { defaults } from '../api/options/defaults.js'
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
  /** From this Unix ms on, the entry is dead. A deletion is dead from its start. */
  readonly expiresAt?: number
}

export const { maxDepth } = defaults.limits

/** The work of one turn of the event loop, and the size of one message. */
export const sliceBytes = 128 * 1024

const isCount = (json: unknown): boolean => Number.isSafeInteger(json) && (json as number) >= 0

const isEntry = (json: unknown): json is Entry => {
  const { key, stamp, writerId, value, expiresAt } = Object(json) as Record<string, unknown>
  const hasTimes = isCount(stamp) && (expiresAt === undefined ? value !== undefined : isCount(expiresAt))
  return typeof key === 'string' && isCount(writerId) && hasTimes && isWithinDepth(value, maxDepth)
}

export const entriesCodec = t.readonlyArray(t.refinement(t.unknown, isEntry, 'Entry'))

/** `undefined` if the entry is a deletion or has expired. */
export const valueAt = (entry: Entry | undefined, wallMs: number): Json | undefined =>
  (entry?.expiresAt ?? Infinity) > wallMs ? entry?.value : undefined

export const bytesOf = (entry: Entry | undefined): number => (entry ? Buffer.byteLength(JSON.stringify(entry)) : 0)

/** Takes entries until they fill a slice. The others stay in the iterator. */
export const takeSlice = (entries: Iterator<Entry, unknown>): Entry[] => {
  const slice: Entry[] = []
  for (let bytes = 0, next; bytes < sliceBytes && (next = entries.next()).done !== true; bytes += bytesOf(next.value))
    slice.push(next.value)
  return slice
}

/** The entries as lines of JSON, one for each slice. */
export function* linesOf(entries: Iterator<Entry, unknown>): Generator<string> {
  for (let slice; (slice = takeSlice(entries)).length > 0;) yield `${JSON.stringify(slice)}\n`
}
