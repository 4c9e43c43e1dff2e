import * as t from 'io-ts'
import { defaults } from '../api/options/config.js'
import { isWithinDepth } from '../core/lib/json.js'
import type { Json } from '../index.js'

/** The latest write of a key: a value, or a deletion. An entry never changes, so it can be the key of a `WeakMap`. */
export interface MapEntry {
  readonly key: string
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  /** The id of the holder that made the write. It decides between equal stamps. */
  readonly writerId: number
  /** A deletion has none. `null` is a value like any other. */
  readonly value?: Json
  /**
   * The Unix ms at which the entry dies, by the clock of its writer. It is the same on all holders, so their hashes drop the entry
   * together. A deletion is dead from its stamp on, and a value that stays has none.
   */
  readonly expiresAt?: number
  /** The Unix ms at which an expiring value disappears, by the clock of this node. It travels as a duration. */
  readonly visibleUntil?: number
}

/** What a write consists of. Without a value it is a deletion. A value stays unless `expiresAt` is finite. */
interface EntryFields extends Pick<MapEntry, 'key' | 'stamp' | 'writerId'> {
  readonly value?: Json | undefined
  readonly expiresAt?: number | undefined
  readonly visibleUntil?: number
}

export const entryOf = ({
  key,
  stamp,
  writerId,
  value,
  expiresAt = Infinity,
  visibleUntil = expiresAt,
}: EntryFields): MapEntry => {
  if (value === undefined) return { key, stamp, writerId, expiresAt: Math.floor(stamp / 1000) }
  if (expiresAt === Infinity) return { key, stamp, writerId, value }
  return { key, stamp, writerId, value, expiresAt, visibleUntil }
}

/** `undefined` if there is no entry, or it is a deletion or has expired. */
export const valueAt = (entry: MapEntry | undefined, wallMs: number): Json | undefined =>
  (entry?.visibleUntil ?? Infinity) > wallMs ? entry?.value : undefined

export const { maxDepth } = defaults.limits

/**
 * An entry as it travels and as a file holds it. Names would be a third of a small entry. No other file uses this form.
 *
 * `visibleForMs` counts from a time that the functions below call `fromMs`: the wall clock of this node for a message, and `fileTimeMs`
 * for a file.
 */
type EncodedEntry = readonly [
  key: string,
  stamp: number,
  writerId: number,
  value?: Json,
  expiresAt?: number,
  visibleForMs?: number,
]

/** A file stays on its machine, and its values must also expire while no process runs. So its durations count from 1970. */
export const fileTimeMs = 0

const isCount = (json: unknown): boolean => Number.isSafeInteger(json) && (json as number) >= 0

const isEncodedEntry = (json: unknown): json is EncodedEntry => {
  if (!Array.isArray(json)) return false
  const [key, stamp, writerId, value, expiresAt, visibleForMs] = json as unknown[]
  const counts = expiresAt === undefined ? [stamp, writerId] : [stamp, writerId, expiresAt, visibleForMs]
  return typeof key === 'string' && counts.every(isCount) && isWithinDepth(value, maxDepth)
}

const decodeEntry = (
  [key, stamp, writerId, value, expiresAt, visibleForMs = 0]: EncodedEntry,
  fromMs: number,
): MapEntry => {
  const visibleUntil = Math.min(Math.floor(fromMs) + visibleForMs, Number.MAX_SAFE_INTEGER)
  return entryOf({ key, stamp, writerId, value, expiresAt, visibleUntil })
}

const encodeEntry = (
  { key, stamp, writerId, value, expiresAt, visibleUntil = 0 }: MapEntry,
  fromMs: number,
): EncodedEntry => {
  if (value === undefined) return [key, stamp, writerId]
  if (expiresAt === undefined) return [key, stamp, writerId, value]
  return [key, stamp, writerId, value, expiresAt, Math.max(0, visibleUntil - Math.floor(fromMs))]
}

/** The JSON text of a list of entries. */
export const stringifyEntries = (entries: readonly MapEntry[], fromMs: number): string =>
  JSON.stringify(entries.map((entry) => encodeEntry(entry, fromMs)))

/** Reads a parsed `stringifyEntries`. `undefined` if the JSON is anything else. */
export const entriesOf = (json: unknown, fromMs: number): MapEntry[] | undefined =>
  Array.isArray(json) && json.every(isEncodedEntry) ? json.map((encoded) => decodeEntry(encoded, fromMs)) : undefined

/** A list of entries inside a message. */
export const entriesCodecOf = (wallMs: () => number) =>
  new t.Type<readonly MapEntry[], readonly EncodedEntry[]>(
    'a list of entries',
    (entries): entries is MapEntry[] => Array.isArray(entries),
    (json, context) => {
      const entries = entriesOf(json, wallMs())
      return entries === undefined ? t.failure(json, context) : t.success(entries)
    },
    (entries) => {
      const fromMs = wallMs()
      return entries.map((entry) => encodeEntry(entry, fromMs))
    },
  )

/** The size of an entry as JSON, or 0 if there is none. */
export const bytesOf = (entry: MapEntry | undefined): number =>
  entry === undefined ? 0 : Buffer.byteLength(JSON.stringify(encodeEntry(entry, fileTimeMs)))

/** The work of one turn of the event loop, and the size of one message. The last entry of a slice may exceed it. */
export const sliceBytes = 128 * 1024

/** Takes entries until they fill a slice. The others stay in the iterator. The slice is empty only if the iterator has ended. */
export const takeSlice = (entries: Iterator<MapEntry, unknown>): MapEntry[] => {
  const slice: MapEntry[] = []
  let bytes = 0
  while (bytes < sliceBytes) {
    const next = entries.next()
    if (next.done === true) break
    slice.push(next.value)
    bytes += bytesOf(next.value)
  }
  return slice
}
