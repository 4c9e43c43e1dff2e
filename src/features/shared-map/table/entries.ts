import * as t from 'io-ts'
import { defaults, type Json } from '../../../gossip/index.js'
import { isWithinDepth } from '../../../lib/pure/json.js'
import { takeUpTo } from '../../common/slices.js'
import { isCount } from '../../common/guards.js'

/**
 * The latest write of a key: a last-writer-wins register. A deletion or an expired value is a tombstone. Entries are immutable, so
 * they can be the keys of a `WeakMap`.
 */
export interface MapEntry {
  readonly key: string
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  /** The id of the replica that made the write. It breaks ties between equal stamps. */
  readonly writerId: number
  /** Absent in a deletion, and in an expired entry that comes from a store. `null` is an ordinary value. */
  readonly value?: Json
  /**
   * When the entry becomes a tombstone, in Unix ms by the clock of its writer. It is the same on all replicas, so they agree on
   * whether a horizon covers the entry. A deletion expires at its stamp. Absent if the value never expires.
   */
  readonly expiresAt?: number
  /** The Unix ms at which an expiring value disappears, by the clock of this node. It travels as a duration. 0 if it arrived expired. */
  readonly visibleUntil?: number
}

export const deletionOf = (key: string, stamp: number, writerId: number): MapEntry => ({
  key,
  stamp,
  writerId,
  expiresAt: Math.floor(stamp / 1000),
})

/** `undefined` if there is no entry, or it is a deletion or has expired. */
export const valueAt = (entry: MapEntry | undefined, wallMs: number): Json | undefined =>
  (entry?.visibleUntil ?? Infinity) > wallMs ? entry?.value : undefined

export const isDeletion = ({ value, visibleUntil }: MapEntry): boolean =>
  value === undefined && visibleUntil === undefined

/** An entry whose value is erased. It still defeats older writes and has the same hash, and it is expired by any clock. */
const erased = ({ key, stamp, writerId, expiresAt = 0 }: MapEntry): MapEntry => ({
  key,
  stamp,
  writerId,
  expiresAt,
  visibleUntil: 0,
})

export const withoutExpiredValue = (entry: MapEntry, wallMs: number): MapEntry =>
  (entry.visibleUntil ?? Infinity) <= wallMs ? erased(entry) : entry

/**
 * Corrects an entry whose message may have waited, so that its duration is too long. The value then ends at the date that its writer
 * gave it. The clock of the writer may be behind, so the value loses at most `maxWaitMs`.
 */
export const afterWait = (entry: MapEntry, maxWaitMs: number): MapEntry => {
  const { expiresAt = Infinity, visibleUntil = 0 } = entry
  return visibleUntil <= expiresAt ? entry : { ...entry, visibleUntil: Math.max(expiresAt, visibleUntil - maxWaitMs) }
}

export const { maxDepth } = defaults.limits

/**
 * An entry in a message or in durable storage. It is a tuple, because field names would be a third of a small entry.
 *
 * `visibleForMs` counts from a time that the functions below call `fromMs`: the wall clock of this node for a message, and
 * `storageEpochMs` for durable storage. An entry with `expiresAt` but without `visibleForMs` is erased.
 */
type EncodedEntry = readonly [
  key: string,
  stamp: number,
  writerId: number,
  value?: Json,
  expiresAt?: number,
  visibleForMs?: number,
]

/** Values must also expire while no process runs, so the durations in durable storage count from 1970. */
export const storageEpochMs = 0

/** Written by hand, because it runs for each entry of a large map, and io-ts has no tuples with optional elements. */
const isEncodedEntry = (json: unknown): json is EncodedEntry => {
  if (!Array.isArray(json)) return false
  const [key, stamp, writerId, value, expiresAt, visibleForMs = 0] = json as unknown[]
  const counts = expiresAt === undefined ? [stamp, writerId] : [stamp, writerId, expiresAt, visibleForMs]
  return typeof key === 'string' && counts.every(isCount) && isWithinDepth(value, maxDepth)
}

const decodeEntry = (
  [key, stamp, writerId, value, expiresAt, visibleForMs]: EncodedEntry,
  fromMs: number,
): MapEntry => {
  if (value === undefined) return deletionOf(key, stamp, writerId)
  if (expiresAt === undefined) return { key, stamp, writerId, value }
  if (visibleForMs === undefined) return erased({ key, stamp, writerId, expiresAt })
  // An expired value must not count as having expired just now, or each copy would keep it for another hour.
  const visibleUntil = visibleForMs === 0 ? 0 : Math.min(Math.floor(fromMs) + visibleForMs, Number.MAX_SAFE_INTEGER)
  return { key, stamp, writerId, value, expiresAt, visibleUntil }
}

const encodeEntry = (entry: MapEntry, fromMs: number): EncodedEntry => {
  const { key, stamp, writerId, value = null, expiresAt, visibleUntil = 0 } = entry
  if (isDeletion(entry)) return [key, stamp, writerId]
  if (expiresAt === undefined) return [key, stamp, writerId, value]
  if (entry.value === undefined) return [key, stamp, writerId, null, expiresAt]
  return [key, stamp, writerId, value, expiresAt, Math.max(0, visibleUntil - Math.floor(fromMs))]
}

export const stringifyEntries = (entries: readonly MapEntry[], fromMs: number): string =>
  JSON.stringify(entries.map((entry) => encodeEntry(entry, fromMs)))

/** Decodes the parsed result of `stringifyEntries`. Returns `undefined` for any other JSON. */
export const entriesOf = (json: unknown, fromMs: number): MapEntry[] | undefined =>
  Array.isArray(json) && json.every(isEncodedEntry) ? json.map((encoded) => decodeEntry(encoded, fromMs)) : undefined

/** A list of entries inside a message or a row. `wallMs` turns the expiry of an entry into a duration, and back. */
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
  entry === undefined ? 0 : Buffer.byteLength(JSON.stringify(encodeEntry(entry, storageEpochMs)))

/** A slice is a batch of entries for one message, or for one turn of the event loop. Its last entry may exceed this size. */
export const sliceBytes = 128 * 1024

/** Takes entries until they fill a slice. The others stay in the iterator. The slice is empty only if the iterator has ended. */
export const takeSlice = (entries: Iterator<MapEntry, unknown>): MapEntry[] => takeUpTo(sliceBytes, entries, bytesOf)
