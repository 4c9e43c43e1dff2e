import { distinctUntilChanged, map, type Observable, Subject, switchMap } from 'rxjs'
import { deepFreeze } from '../../lib/pure/json.js'
import { perform } from '../../lib/pure/operators.js'
import type { Namespace } from '../../gossip/index.js'
import { fnv, mixed } from '../../lib/pure/hash.js'
import { slices$ } from '../common/slices.js'
import { bytesOf, isDeletion, type MapEntry } from './entries.js'

const bucketCount = 1024
export const buckets: readonly number[] = Array.from({ length: bucketCount }, (_, bucket) => bucket)
const bucketsPerTurn = 64

export const bucketOf = (key: string): number => mixed(fnv(key)) % bucketCount

/** The hashes cover a tombstone for this long, so that anti-entropy brings it to all replicas. */
const gcGraceMs = 3_600_000
/** After that, a bucket keeps this many small deletions and as many expired entries, so that an old file cannot resurrect their keys. */
const keptPerBucket = 10
const maxKeptBytes = 4096

/**
 * The hashes ignore tombstones that are older than the horizon. It advances in whole minutes, so that nodes with roughly equal clocks
 * compute equal hashes.
 */
const horizonAt = (wallMs: number): number => wallMs - (wallMs % 60_000) - gcGraceMs

const expiredBefore = ({ expiresAt = Infinity }: MapEntry, horizonMs: number): boolean => expiresAt <= horizonMs

const hashOf = (entry: MapEntry | undefined, horizonMs: number): number =>
  entry === undefined || expiredBefore(entry, horizonMs)
    ? 0
    : mixed(fnv(`${entry.stamp} ${entry.writerId} ${entry.key}`))

/** Positive if `a` wins, and negative if `b` wins. For 0, the last write wins. It must be the same on all nodes. */
export type EntryOrder = (a: MapEntry, b: MapEntry) => number

/** The table has accepted an entry. Neither an expiry nor the purge of a tombstone is a change. */
export interface MapEntryChange {
  readonly entry: MapEntry
  /** The replaced entry, which may be a tombstone. */
  readonly previous: MapEntry | undefined
  readonly isFromFile: boolean
}

/**
 * The in-memory hash table of a map's entries, including tombstones. The hashes of its buckets and their `root` form a Merkle tree
 * with two levels, which replicas compare to find the entries in which they differ.
 */
export class EntryTable {
  /** Four bytes for each bucket: the sum of the hashes of its entries. */
  readonly hashes = Buffer.alloc(4 * bucketCount)
  /** The sum of the hashes of all buckets. */
  root = 0
  /** The size of all entries as JSON. */
  bytes = 0
  /** The expiry, in Unix ms, of the newest tombstone that this table or the source of its full copy has purged. */
  purgedUntilMs = 0
  /** A bucket gets its map with its first entry. */
  readonly #buckets = new Array<Map<string, MapEntry> | undefined>(bucketCount)
  /** The horizon for which the hash of each bucket was computed. They differ during a sweep. */
  readonly #horizonsMs: number[]
  readonly #changes = new Subject<MapEntryChange>()
  /** Emits inside `put`, when the table has the entry. */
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

  isEmpty(bucket: number): boolean {
    return (this.#buckets[bucket]?.size ?? 0) === 0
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

  bucketsDifferingFrom(hashes: Buffer): number[] {
    if (hashes.equals(this.hashes)) return []
    return buckets.filter((bucket) => hashes.readInt32LE(4 * bucket) !== this.hash(bucket))
  }

  wins(entry: MapEntry, current: MapEntry): boolean {
    const lead = this.order?.(entry, current) || entry.stamp - current.stamp || entry.writerId - current.writerId
    // A write wins over its own erased form, which repairs an early erasure by a node with a wrong clock.
    return lead === 0 ? entry.value !== undefined && current.value === undefined : lead > 0
  }

  /** Stores an entry if it wins, and freezes its value. Returns the current entry of the key, which a subscriber may have replaced. */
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

  /**
   * Moves the horizon with the wall clock, also backwards, and purges tombstones. That needs no coordination, because the hashes no
   * longer cover them.
   */
  garbageCollection$(ticks$: Observable<unknown>, node: Pick<Namespace, 'clock' | 'scheduler'>): Observable<never> {
    const sweep$ = (horizonMs: number): Observable<never> =>
      slices$(buckets, node.scheduler, bucketsPerTurn).pipe(
        perform((slice) => {
          for (const bucket of slice) this.#moveHorizon(bucket, horizonMs)
        }),
      )
    return ticks$.pipe(
      map(() => horizonAt(node.clock().wallMs)),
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
    if (this.isEmpty(bucket)) return
    const tombstones = this.entriesIn(bucket).filter((entry) => expiredBefore(entry, Math.max(beforeMs, horizonMs)))
    for (const entry of tombstones) this.#addHash(bucket, hashOf(entry, horizonMs) - hashOf(entry, beforeMs))
    // If the clock of its writer is hours behind, a value can be behind the horizon while it is still visible here.
    const behindHorizon = tombstones.filter(
      (entry) => expiredBefore(entry, horizonMs) && (entry.visibleUntil ?? 0) <= horizonMs,
    )
    this.#purgeSurplus(bucket, behindHorizon)
  }

  /** Keeps the newest small tombstones of a bucket, and purges the others. */
  #purgeSurplus(bucket: number, tombstones: readonly MapEntry[]): void {
    const room = { deleted: keptPerBucket, expired: keptPerBucket }
    for (const entry of tombstones.toSorted((a, b) => (b.expiresAt ?? 0) - (a.expiresAt ?? 0))) {
      const kind = isDeletion(entry) ? 'deleted' : 'expired'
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
