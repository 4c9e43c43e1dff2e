import { defer, distinctUntilChanged, map, type Observable, Subject, switchMap, tap } from 'rxjs'
import { deepFreeze } from '../../../lib/pure/json.js'
import { perform } from '../../../lib/pure/operators.js'
import type { Namespace } from '../../../gossip/index.js'
import { fnv, mixed } from '../../../lib/pure/hash.js'
import { slices$ } from '../../common/slices.js'
import { bytesOf, isDeletion, type MapEntry } from './entries.js'
import { bucketCount, EntrySums, horizonAt, minuteMs } from './entry-sums.js'

export const buckets: readonly number[] = Array.from({ length: bucketCount }, (_, bucket) => bucket)
const bucketsPerTurn = 64

export const bucketOf = (key: string): number => mixed(fnv(key)) % bucketCount

/** Behind the horizon, a bucket keeps this many small deletions and as many expired entries, so that an old file cannot resurrect their keys. */
const keptPerBucket = 10
const maxKeptBytes = 4096

/** If the clock of its writer is hours behind, a value can be behind the horizon while it is still visible here. */
const hasEndedBy = ({ expiresAt = Infinity, visibleUntil = 0 }: MapEntry, wallMs: number): boolean =>
  Math.max(expiresAt, visibleUntil) <= wallMs

/** Positive if `a` wins, and negative if `b` wins. For 0, the last write wins. It must be the same on all nodes. */
export type EntryOrder = (a: MapEntry, b: MapEntry) => number

/** The table has accepted an entry. Neither an expiry nor the purge of a tombstone is a change. */
export interface MapEntryChange {
  readonly entry: MapEntry
  /** The replaced entry, which may be a tombstone. */
  readonly previous: MapEntry | undefined
  readonly isFromFile: boolean
}

/** The in-memory hash table of a map's entries, including tombstones. */
export class EntryTable {
  readonly sums = new EntrySums()
  /** The expiry, in Unix ms, of the newest tombstone that this table or the source of its full copy has purged. */
  purgedUntilMs = 0
  /** A bucket gets its map with its first entry. */
  readonly #buckets = new Array<Map<string, MapEntry> | undefined>(bucketCount)
  /** Tombstones up to this time, in Unix ms, may be purged. It reads the clock at each call, because the clock may have gone back. */
  #purgeLimitMs = (): number => -Infinity
  readonly #arrivals = new Subject<MapEntryChange>()
  /** Emits inside `put`, before anything changes. A subscriber may write, and the entry may then lose after all. */
  readonly arrivals$ = this.#arrivals.asObservable()
  readonly #changes = new Subject<MapEntryChange>()
  /** Emits inside `put`, when the table has the entry. */
  readonly changes$ = this.#changes.asObservable()

  constructor(private readonly order?: EntryOrder) {}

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

  wins(entry: MapEntry, current: MapEntry): boolean {
    const lead = this.order?.(entry, current) || entry.stamp - current.stamp || entry.writerId - current.writerId
    // A write wins over its own erased form, which repairs an early erasure by a node with a wrong clock.
    return lead === 0 ? entry.value !== undefined && current.value === undefined : lead > 0
  }

  /** Stores an entry if it wins, and freezes its value. Returns the current entry of the key, which a subscriber may have replaced. */
  put(entry: MapEntry, { isFromFile = false } = {}): MapEntry {
    const bucket = bucketOf(entry.key)
    const entries = this.#buckets[bucket] ?? new Map<string, MapEntry>()
    this.#buckets[bucket] = entries
    const found = entries.get(entry.key)
    if (found !== undefined && !this.wins(entry, found)) return found
    if (entry.value !== undefined) deepFreeze(entry.value)
    this.#arrivals.next({ entry, previous: found, isFromFile })
    const previous = entries.get(entry.key)
    if (previous !== found && previous !== undefined && !this.wins(entry, previous)) return previous
    entries.set(entry.key, entry)
    if (previous !== undefined) this.sums.remove(bucket, previous)
    this.sums.add(bucket, entry)
    // A row or a peer may bring back a tombstone that this table has purged. With an order, that tombstone can defeat a new write. So it
    // stays until the next sweep, and the writer can read it.
    if (this.order === undefined && hasEndedBy(entry, this.#purgeLimitMs())) this.#purgeSurplus(bucket)
    if (previous !== undefined || entries.has(entry.key)) this.#changes.next({ entry, previous, isFromFile })
    return entries.get(entry.key) ?? entry
  }

  /** Purges tombstones one minute after they have passed the horizon of this node, so that no running comparison covers them. */
  garbageCollection$(ticks$: Observable<unknown>, node: Pick<Namespace, 'clock' | 'scheduler'>): Observable<never> {
    const sweep$ = (): Observable<never> =>
      slices$(buckets, node.scheduler, bucketsPerTurn).pipe(
        perform((slice) => {
          for (const bucket of slice) this.#purgeSurplus(bucket)
        }),
      )
    return defer(() => {
      this.#purgeLimitMs = () => horizonAt(node.clock().wallMs) - minuteMs
      return ticks$.pipe(
        map(() => this.#purgeLimitMs()),
        distinctUntilChanged(),
        tap((limitMs) => this.#moveFloor(limitMs)),
        switchMap(sweep$),
      )
    })
  }

  /** The floor of the sums follows the limit of the purge, also backwards if the clock was set back. */
  #moveFloor(floorMs: number): void {
    const beforeMs = this.sums.floorMs
    const isBetween = ({ expiresAt = Infinity }: MapEntry): boolean => expiresAt > floorMs && expiresAt <= beforeMs
    const returning = floorMs < beforeMs ? [...this.entries()].filter(isBetween) : []
    for (const entry of returning) this.sums.remove(bucketOf(entry.key), entry)
    this.sums.moveFloor(floorMs)
    for (const entry of returning) this.sums.add(bucketOf(entry.key), entry)
  }

  /** Keeps the newest small tombstones of those that may be purged, and purges the others. */
  #purgeSurplus(bucket: number): void {
    if (this.isEmpty(bucket)) return
    const limitMs = this.#purgeLimitMs()
    const tombstones = this.entriesIn(bucket).filter((entry) => hasEndedBy(entry, limitMs))
    const room = { deleted: keptPerBucket, expired: keptPerBucket }
    for (const entry of tombstones.toSorted((a, b) => (b.expiresAt ?? 0) - (a.expiresAt ?? 0))) {
      const kind = isDeletion(entry) ? 'deleted' : 'expired'
      if (room[kind] > 0 && bytesOf(entry) <= maxKeptBytes) room[kind] -= 1
      else this.#purge(bucket, entry)
    }
  }

  #purge(bucket: number, entry: MapEntry): void {
    this.#buckets[bucket]?.delete(entry.key)
    this.sums.remove(bucket, entry)
    this.purgedUntilMs = Math.max(this.purgedUntilMs, entry.expiresAt ?? 0)
  }
}
