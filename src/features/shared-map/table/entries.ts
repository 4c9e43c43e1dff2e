import * as t from 'io-ts'
import { defaults, type Json } from '../../../gossip/index.js'
import { isWithinDepth } from '../../../lib/pure/json.js'
import { takeUpTo } from '../../common/slices.js'
import { isCount } from '../../common/guards.js'

/**
 * The latest write to a key (a last-writer-wins register). Deletions and expired values act as tombstones. Entries are
 * immutable, so they can be used as `WeakMap` keys.
 */
export interface MapEntry {
  readonly key: string
  /** A per-key hybrid logical clock: Unix time in microseconds, bumped if needed to exceed the previous stamp. */
  readonly stamp: number
  /** Identifies the writer, and breaks ties between equal stamps. It's normally the ID of the writer's replica. */
  readonly writerId: number
  /** Omitted for deletions and for expired entries loaded from a store. `null` is an ordinary value. */
  readonly value?: Json
  /**
   * When the entry becomes a tombstone, in Unix ms on the writer's clock. This time is the same on every replica, so
   * they all agree on whether the entry expired before a given horizon. For a deletion, it's the time in `stamp`.
   * Omitted if the value never expires.
   */
  readonly expiresAt?: number
  /** When the value disappears, in Unix ms on our clock, or 0 if it arrived expired. Sent to peers as a duration. */
  readonly visibleUntil?: number
  /** How far our clock had been stepped when we computed `visibleUntil`, if at all. See `ClockSteps`. */
  readonly steppedMs?: number
  /**
   * Set if `visibleUntil` comes from a date in a store or file, loaded by us or by a peer. It's then off by any difference
   * between the clock that saved it and the clock that loaded it.
   */
  readonly isDated?: true
}

/** Identifies one of the writes to a key. */
export type WriteId = Pick<MapEntry, 'stamp' | 'writerId'>

/** Writers' IDs are below this number. */
export const writerIdLimit = 2 ** 30

export const deletionOf = (key: string, stamp: number, writerId: number): MapEntry => ({
  key,
  stamp,
  writerId,
  expiresAt: Math.floor(stamp / 1000),
})

/**
 * Returns a new tombstone for a value whose original tombstone has been purged. It has the value's stamp, so it can't
 * beat a later write. Unlike a deletion with that stamp, it expires now, so anti-entropy spreads it for another hour.
 * The `writerId` encodes the expiry, because entries with equal hashes must leave the hashes together.
 */
export const burialOf = ({ key, stamp }: MapEntry, wallMs: number): MapEntry => {
  const minute = Math.floor(wallMs / 60_000)
  return erased({ key, stamp, writerId: writerIdLimit + minute, expiresAt: minute * 60_000 })
}

export const isBurial = ({ writerId }: MapEntry): boolean => writerId >= writerIdLimit

export const isSameWrite = (entry: MapEntry, other: MapEntry | undefined): boolean =>
  entry.stamp === other?.stamp && entry.writerId === other.writerId

/** Returns an entry's value, or `undefined` if the entry is missing, deleted or expired. */
export const valueAt = (entry: MapEntry | undefined, wallMs: number): Json | undefined =>
  (entry?.visibleUntil ?? Infinity) > wallMs ? entry?.value : undefined

export const isDeletion = ({ value, visibleUntil }: MapEntry): boolean =>
  value === undefined && visibleUntil === undefined

/**
 * Strips an entry's value. The result has the same hash and still beats older writes, but every node treats it as
 * expired, whatever its clock says.
 */
export const erased = ({ key, stamp, writerId, expiresAt = 0 }: MapEntry): MapEntry => ({
  key,
  stamp,
  writerId,
  expiresAt,
  visibleUntil: 0,
})

export const withoutExpiredValue = (entry: MapEntry, wallMs: number): MapEntry =>
  (entry.visibleUntil ?? Infinity) <= wallMs ? erased(entry) : entry

/**
 * Shortens an entry's TTL to make up for a possibly delayed message, so it expires at `expiresAt`, as its writer
 * intended. The writer's clock may be behind ours, so we never take off more than `maxWaitMs`, the longest the message
 * could have been delayed.
 *
 * @param current Our entry for the key. If it has the same writer, it tells us how far that writer's clock is off.
 */
export const afterWait = (entry: MapEntry, maxWaitMs: number, current: MapEntry | undefined): MapEntry => {
  const { expiresAt = Infinity, visibleUntil = 0 } = entry
  const intendedMs = expiresAt + (current?.writerId === entry.writerId ? writerLagMs(current) : 0)
  return visibleUntil <= intendedMs ? entry : { ...entry, visibleUntil: Math.max(intendedMs, visibleUntil - maxWaitMs) }
}

/** Returns how much later a value expires on our clock than on its writer's, or 0 if the entry doesn't show that. */
const writerLagMs = ({ expiresAt, visibleUntil = 0 }: MapEntry): number =>
  expiresAt === undefined || visibleUntil === 0 ? 0 : visibleUntil - expiresAt

export const { maxDepth } = defaults.limits

/**
 * An entry as encoded in messages and durable storage. It's a tuple because field names would take up a third of a
 * small entry.
 *
 * `visibleForMs` is relative to the `fromMs` parameter below, which is our wall clock for messages and `storageEpochMs`
 * for storage. An entry with `expiresAt` but no `visibleForMs` has had its value erased. Only messages have
 * `isDated`, since every stored expiry is a date.
 */
type EncodedEntry = readonly [
  key: string,
  stamp: number,
  writerId: number,
  value?: Json,
  expiresAt?: number,
  visibleForMs?: number,
  isDated?: 1,
]

/** Stored durations are relative to the Unix epoch, so values expire even while no process is running. */
export const storageEpochMs = 0

/**
 * Validates an encoded entry. This is handwritten because it runs on every entry of a large map, and because io-ts
 * doesn't support optional tuple elements.
 */
const isEncodedEntry = (json: unknown): json is EncodedEntry => {
  if (!Array.isArray(json)) return false
  const [key, stamp, writerId, value, expiresAt, visibleForMs = 0] = json as unknown[]
  const counts = expiresAt === undefined ? [stamp, writerId] : [stamp, writerId, expiresAt, visibleForMs]
  return typeof key === 'string' && counts.every(isCount) && isWithinDepth(value, maxDepth)
}

const decodeEntry = (
  [key, stamp, writerId, value, expiresAt, visibleForMs, isDated]: EncodedEntry,
  fromMs: number,
): MapEntry => {
  if (value === undefined) return deletionOf(key, stamp, writerId)
  if (expiresAt === undefined) return { key, stamp, writerId, value }
  if (visibleForMs === undefined) return erased({ key, stamp, writerId, expiresAt })
  // Use 0 rather than the current time for a value that arrives expired. Entries are kept for an hour after
  // `visibleUntil`, so the current time would restart that hour on each replica that received the entry.
  const visibleUntil = visibleForMs === 0 ? 0 : Math.min(Math.floor(fromMs) + visibleForMs, Number.MAX_SAFE_INTEGER)
  const dated = (fromMs === storageEpochMs || isDated === 1) && ({ isDated: true } as const)
  return { key, stamp, writerId, value, expiresAt, visibleUntil, ...dated }
}

const encodeEntry = (entry: MapEntry, fromMs: number): EncodedEntry => {
  const { key, stamp, writerId, value = null, expiresAt, visibleUntil = 0 } = entry
  if (isDeletion(entry)) return [key, stamp, writerId]
  if (expiresAt === undefined) return [key, stamp, writerId, value]
  if (entry.value === undefined) return [key, stamp, writerId, null, expiresAt]
  const fields = [key, stamp, writerId, value, expiresAt, Math.max(0, visibleUntil - Math.floor(fromMs))] as const
  return entry.isDated === true && fromMs !== storageEpochMs ? [...fields, 1] : fields
}

export const stringifyEntries = (entries: readonly MapEntry[], fromMs: number): string =>
  JSON.stringify(entries.map((entry) => encodeEntry(entry, fromMs)))

/** Decodes the parsed result of `stringifyEntries`. Returns `undefined` for any other JSON. */
export const entriesOf = (json: unknown, fromMs: number): MapEntry[] | undefined =>
  Array.isArray(json) && json.every(isEncodedEntry) ? json.map((encoded) => decodeEntry(encoded, fromMs)) : undefined

type EntryMapper = (entry: MapEntry) => MapEntry

/**
 * Returns a codec for the entries in a message or row. Expiries are encoded as durations relative to `wallMs`.
 *
 * @param steps For messages, the `ClockSteps` that `wallMs` reads.
 */
export const entriesCodecOf = (wallMs: () => number, steps?: Record<'tagged' | 'adjusted', EntryMapper>) =>
  new t.Type<readonly MapEntry[], readonly EncodedEntry[]>(
    'a list of entries',
    (entries): entries is MapEntry[] => Array.isArray(entries),
    (json, context) => {
      const entries = entriesOf(json, wallMs())
      return entries === undefined
        ? t.failure(json, context)
        : t.success(entries.map((entry) => steps?.tagged(entry) ?? entry))
    },
    (entries) => {
      const fromMs = wallMs()
      return entries.map((entry) => encodeEntry(steps?.adjusted(entry) ?? entry, fromMs))
    },
  )

/** The size of an entry as JSON, or 0 if there is none. */
export const bytesOf = (entry: MapEntry | undefined): number =>
  entry === undefined ? 0 : Buffer.byteLength(JSON.stringify(encodeEntry(entry, storageEpochMs)))

/**
 * The target size of a slice (a batch of entries for one message or one event loop turn). The last entry may take a
 * slice over this size.
 */
export const sliceBytes = 128 * 1024

/** Takes one slice of entries, leaving the rest in the iterator. Returns an empty slice only when none are left. */
export const takeSlice = (entries: Iterator<MapEntry, unknown>): MapEntry[] => takeUpTo(sliceBytes, entries, bytesOf)
