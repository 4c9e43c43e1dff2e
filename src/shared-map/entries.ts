import * as t from 'io-ts'
import { defaults } from '../api/options/config.js'
import { isWithinDepth } from '../core/lib/json.js'
import type { Json } from '../index.js'

/** The latest write of a key: a value, or a deletion. An entry never changes, so it can be the key of a `WeakMap`. */
export interface Entry {
  readonly key: string
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  /** The id of the holder that made the write. It decides between equal stamps. */
  readonly writerId: number
  /** A deletion has none. `null` is a value like any other. */
  readonly value?: Json
  /** From this Unix ms on, the entry is dead. A deletion is dead from its stamp on, and a value that stays has none. */
  readonly expiresAt?: number
}

/** What a write consists of. Without a value it is a deletion. A value stays unless `expiresAt` is finite. */
interface Write extends Pick<Entry, 'key' | 'stamp' | 'writerId'> {
  readonly value?: Json | undefined
  readonly expiresAt?: number | undefined
}

export const entryOf = ({ key, stamp, writerId, value, expiresAt = Infinity }: Write): Entry => {
  if (value === undefined) return { key, stamp, writerId, expiresAt: Math.floor(stamp / 1000) }
  return expiresAt === Infinity ? { key, stamp, writerId, value } : { key, stamp, writerId, value, expiresAt }
}

/** `undefined` if there is no entry, or it is a deletion or has expired. */
export const valueAt = (entry: Entry | undefined, wallMs: number): Json | undefined =>
  (entry?.expiresAt ?? Infinity) > wallMs ? entry?.value : undefined

export const { maxDepth } = defaults.limits

/** An entry as it travels and as a file holds it. Names would be a third of a small entry. No other file uses this form. */
type Row = readonly [key: string, stamp: number, writerId: number, value?: Json, expiresAt?: number]

const isCount = (json: unknown): boolean => Number.isSafeInteger(json) && (json as number) >= 0

const isRow = (json: unknown): json is Row => {
  if (!Array.isArray(json)) return false
  const [key, stamp, writerId, value, expiresAt = 0] = json as unknown[]
  return typeof key === 'string' && [stamp, writerId, expiresAt].every(isCount) && isWithinDepth(value, maxDepth)
}

const fromRow = ([key, stamp, writerId, value, expiresAt]: Row): Entry =>
  entryOf({ key, stamp, writerId, value, expiresAt })

const toRow = ({ key, stamp, writerId, value, expiresAt }: Entry): Row => {
  if (value === undefined) return [key, stamp, writerId]
  return expiresAt === undefined ? [key, stamp, writerId, value] : [key, stamp, writerId, value, expiresAt]
}

/** The JSON text of a list of entries. */
export const textOf = (entries: readonly Entry[]): string => JSON.stringify(entries.map(toRow))

/** Reads a parsed `textOf`. `undefined` if the JSON is anything else. */
export const entriesOf = (json: unknown): Entry[] | undefined =>
  Array.isArray(json) && json.every(isRow) ? json.map(fromRow) : undefined

/** A list of entries inside a message. */
export const entriesCodec = new t.Type<readonly Entry[], readonly Row[]>(
  'a list of entries',
  (entries): entries is Entry[] => Array.isArray(entries),
  (json, context) => {
    const entries = entriesOf(json)
    return entries === undefined ? t.failure(json, context) : t.success(entries)
  },
  (entries) => entries.map(toRow),
)

/** The size of an entry as JSON, or 0 if there is none. */
export const bytesOf = (entry: Entry | undefined): number =>
  entry === undefined ? 0 : Buffer.byteLength(JSON.stringify(toRow(entry)))

/** The work of one turn of the event loop, and the size of one message. The last entry of a slice may exceed it. */
export const sliceBytes = 128 * 1024

/** Takes entries until they fill a slice. The others stay in the iterator. The slice is empty only if the iterator has ended. */
export const takeSlice = (entries: Iterator<Entry, unknown>): Entry[] => {
  const slice: Entry[] = []
  let bytes = 0
  while (bytes < sliceBytes) {
    const next = entries.next()
    if (next.done === true) break
    slice.push(next.value)
    bytes += bytesOf(next.value)
  }
  return slice
}
