import { distinctUntilChanged, interval, map, type Observable, Subject, switchMap } from 'rxjs'
import { deepFreeze } from '../core/lib/json.js'
import { perform } from '../core/lib/operators.js'
import type { Namespace } from '../index.js'
import { fnv, mixed } from '../lib/hash.js'
import { slices$ } from '../lib/slices.js'
import { bytesOf, type MapEntry } from './entries.js'

const bucketCount = 1024
export const buckets: readonly number[] = Array.from({ length: bucketCount }, (_, bucket) => bucket)
const bucketsPerTurn = 64

export const bucketOf = (key: string): number => mixed(fnv(key)) % bucketCount

/** A dead entry is in the hashes for this long, so that it reaches all holders. */
const gcGraceMs = 3_600_000
/** After that, a bucket keeps this many deletions and as many expired entries, unless they are large. They win over old files. */
const keptPerBucket = 10
const maxKeptBytes = 4096

/**
 * The horizon is the time before which a death is in no hash. It moves by whole minutes, so that nodes with about the same time have
 * the same hashes.
 */
const horizonAt = (wallMs: number): number => wallMs - (wallMs % 60_000) - gcGraceMs

const expiredBefore = ({ expiresAt = Infinity }: MapEntry, horizonMs: number): boolean => expiresAt <= horizonMs

const hashOf = (entry: MapEntry | undefined, horizonMs: number): number =>
  entry === undefined || expiredBefore(entry, horizonMs)
    ? 0
    : mixed(fnv(`${entry.stamp} ${entry.writerId} ${entry.key}`))

/** Positive if `a` wins, and negative if `b` wins. For 0, the last write wins. It must be the same on all nodes. */
export type EntryOrder = (a: MapEntry, b: MapEntry) => number

/** A store has taken an entry. An expiry is no change of the store, and neither is the forgetting of a dead entry. */
export interface EntryChange {
  readonly entry: MapEntry
  /** The entry that it replaces, which may be dead. */
  readonly previous: MapEntry | undefined
  readonly isFromFile: boolean
}

/**
 * The entries of a map, with the dead ones: deletions and expired values. They are in buckets, and each bucket has a hash. Two holders
 * compare these hashes to find the entries in which they differ.
 */
export class EntryTable {
  /** Four bytes for each bucket: the sum of the hashes of its entries. */
  readonly hashes = Buffer.alloc(4 * bucketCount)
  /** The sum of the hashes of all buckets. */
  root = 0
  /** The size of all entries as JSON. */
  bytes = 0
  /** The Unix ms of the latest death that this store has forgotten, or the store from which it was copied. */
  purgedUntilMs = 0
  /** A bucket gets its map with its first entry. */
  readonly #buckets = new Array<Map<string, MapEntry> | undefined>(bucketCount)
  /** The horizon for which the hash of each bucket was computed. They differ during a sweep. */
  readonly #horizonsMs: number[]
  readonly #changes = new Subject<EntryChange>()
  /** Emits inside `put`, when the store has the entry. */
  readonly changes$ = this.#changes.asObservable()

  constructor(
    wallMs: number,
    private readonly order?: EntryOrder,
  ) {
    this.#horizonsMs = new Array<number>(bucketCount).fill(horizonAt(wallMs))
  }

  get(key: string): MapEntry | undefined {
    return this.#buckets[bucketOf(key)]?.get(key)
  }

  entriesIn(bucket: number): MapEntry[] {
    return [...(this.#buckets[bucket]?.values() ?? [])]
  }

  *entries(): Generator<MapEntry> {
    for (const entries of this.#buckets) yield* entries?.values() ?? []
  }

  hash(bucket: number): number {
    return this.hashes.readInt32LE(4 * bucket)
  }

  /** The buckets that have another hash in the `hashes` of another store. */
  bucketsDifferingFrom(hashes: Buffer): number[] {
    return buckets.filter((bucket) => hashes.readInt32LE(4 * bucket) !== this.hash(bucket))
  }

  wins(entry: MapEntry, current: MapEntry): boolean {
    return (this.order?.(entry, current) || entry.stamp - current.stamp || entry.writerId - current.writerId) > 0
  }

  /** Takes an entry if it wins, and freezes its value. Returns the entry that its key has then: a subscriber may have replaced it. */
  put(entry: MapEntry, { isFromFile = false } = {}): MapEntry {
    const bucket = bucketOf(entry.key)
    const entries = this.#buckets[bucket] ?? new Map<string, MapEntry>()
    const previous = entries.get(entry.key)
    if (previous !== undefined && !this.wins(entry, previous)) return previous
    if (entry.value !== undefined) deepFreeze(entry.value)
    this.#buckets[bucket] = entries.set(entry.key, entry)
    this.bytes += bytesOf(entry) - bytesOf(previous)
    const horizonMs = this.#horizonOf(bucket)
    this.#addHash(bucket, hashOf(entry, horizonMs) - hashOf(previous, horizonMs))
    this.#changes.next({ entry, previous, isFromFile })
    return entries.get(entry.key) ?? entry
  }

  /** Follows the wall clock with the horizon, also backwards. A node forgets entries behind it without asking, as they are in no hash. */
  garbageCollection$({ clock, scheduler }: Pick<Namespace, 'clock' | 'scheduler'>): Observable<never> {
    const sweep$ = (horizonMs: number): Observable<never> =>
      slices$(buckets, scheduler, bucketsPerTurn).pipe(
        perform((slice) => {
          for (const bucket of slice) this.#moveHorizon(bucket, horizonMs)
        }),
      )
    return interval(1000, scheduler).pipe(
      map(() => horizonAt(clock().wallMs)),
      distinctUntilChanged(),
      switchMap(sweep$),
    )
  }

  #horizonOf(bucket: number): number {
    return this.#horizonsMs[bucket] ?? 0
  }

  #moveHorizon(bucket: number, horizonMs: number): void {
    const beforeMs = this.#horizonOf(bucket)
    this.#horizonsMs[bucket] = horizonMs
    const tombstones = this.entriesIn(bucket).filter((entry) => expiredBefore(entry, Math.max(beforeMs, horizonMs)))
    for (const entry of tombstones) this.#addHash(bucket, hashOf(entry, horizonMs) - hashOf(entry, beforeMs))
    // If the clock of its writer is hours behind, a value is dead by its date while it is still visible.
    const behindHorizon = tombstones.filter(
      (entry) => expiredBefore(entry, horizonMs) && (entry.visibleUntil ?? 0) <= horizonMs,
    )
    this.#purgeSurplus(bucket, behindHorizon)
  }

  /** Of these dead entries of a bucket, it keeps the small ones that died last. */
  #purgeSurplus(bucket: number, tombstones: readonly MapEntry[]): void {
    const room = { deleted: keptPerBucket, expired: keptPerBucket }
    for (const entry of tombstones.toSorted((a, b) => (b.expiresAt ?? 0) - (a.expiresAt ?? 0))) {
      const kind = entry.value === undefined ? 'deleted' : 'expired'
      if (room[kind] > 0 && bytesOf(entry) <= maxKeptBytes) room[kind] -= 1
      else this.#purge(bucket, entry)
    }
  }

  #purge(bucket: number, entry: MapEntry): void {
    this.#buckets[bucket]?.delete(entry.key)
    this.bytes -= bytesOf(entry)
    this.purgedUntilMs = Math.max(this.purgedUntilMs, entry.expiresAt ?? 0)
  }

  #addHash(bucket: number, change: number): void {
    this.hashes.writeInt32LE((this.hash(bucket) + change) | 0, 4 * bucket)
    this.root = (this.root + change) | 0
  }
}
