import { defer, distinctUntilChanged, map, type Observable, Subject, switchMap, tap } from 'rxjs'
import { deepFreeze } from '../../../lib/pure/json.js'
import { perform } from '../../../lib/pure/operators.js'
import type { Namespace } from '../../../gossip/index.js'
import { fnv, mixed } from '../../../lib/pure/hash.js'
import { slices$ } from '../../common/slices.js'
import { type MapPolicy, sharedMapPolicy } from '../policy.js'
import { bytesOf, erased, isDeletion, isSameWrite, type MapEntry, type WriteId } from './entries.js'
import { bucketCount, EntrySums, horizonAt, minuteMs } from './entry-sums.js'
import { WriterMarks } from './writer-marks.js'

export const buckets: readonly number[] = Array.from({ length: bucketCount }, (_, bucket) => bucket)
const bucketsPerTurn = 64

export const bucketOf = (key: string): number => mixed(fnv(key)) % bucketCount

/**
 * How many small tombstones of each kind a bucket keeps after they're old enough to purge. They stop old values from
 * coming back even if no mark covers them. The kinds are deleted, expired, and known to have replaced such a value.
 */
const keptPerBucket = 10
const maxKeptBytes = 4096

/**
 * Whether an entry has expired on both its writer's clock and ours. If the writer's clock is hours behind, a value can
 * be older than the horizon yet still visible here.
 */
const hasEndedBy = ({ expiresAt = Infinity, visibleUntil = 0 }: MapEntry, wallMs: number): boolean =>
  Math.max(expiresAt, visibleUntil) <= wallMs

/** Emitted when the table accepts an entry. Expiries and tombstone purges don't count as changes. */
export interface MapEntryChange {
  readonly entry: MapEntry
  /** The replaced entry, which may be a tombstone. */
  readonly previous: MapEntry | undefined
  readonly isFromFile: boolean
}

/** The in-memory hash table of a map's entries, including tombstones. */
export class EntryTable {
  readonly sums = new EntrySums()
  readonly marks = new WriterMarks()
  #purgedUntilMs = 0
  /** Each bucket's map is created lazily. */
  readonly #buckets = new Array<Map<string, MapEntry> | undefined>(bucketCount)
  /** For each entry, an earlier value of its key that no mark covered, such as one that we loaded from a store. */
  readonly #uncovered = new WeakMap<MapEntry, WriteId>()
  /** Returns the cutoff for purging tombstones, in Unix ms. Not cached, because the clock can go backwards. */
  #purgeLimitMs = (): number => -Infinity
  readonly #arrivals = new Subject<MapEntryChange>()
  /** Emits during `put`, before anything changes. The entry can still lose if a subscriber writes the same key. */
  readonly arrivals$ = this.#arrivals.asObservable()
  readonly #changes = new Subject<MapEntryChange>()
  /** Emits during `put`, after the entry is stored. */
  readonly changes$ = this.#changes.asObservable()

  /** @param isVisible Protects a value whose TTL is still running although the clock has jumped far past its expiry. */
  constructor(
    readonly policy: MapPolicy = sharedMapPolicy,
    private readonly isVisible: (entry: MapEntry) => boolean = () => false,
  ) {}

  /** The expiry (in Unix ms) of the newest tombstone purged by us or by a replica whose entries we've pulled. */
  get purgedUntilMs(): number {
    return this.#purgedUntilMs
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

  /** Returns a positive number if `a` is the winning write, a negative one if `b` is, or 0 if they're the same write. */
  compare(a: MapEntry, b: MapEntry): number {
    return this.policy.order(a, b) || a.stamp - b.stamp || a.writerId - b.writerId
  }

  wins(entry: MapEntry, current: MapEntry): boolean {
    const lead = this.compare(entry, current)
    // A tie means that both entries are the same write, so prefer the one that still has its value. Values are erased
    // from the store once they expire, and this restores any that a node with a fast clock erased too early.
    return lead === 0 ? entry.value !== undefined && current.value === undefined : lead > 0
  }

  /**
   * Stores an entry if it wins or corrects our expiry, freezing its value. Returns the key's current entry, which a
   * subscriber may already have replaced.
   */
  put(entry: MapEntry, { isFromFile = false } = {}): MapEntry {
    const bucket = bucketOf(entry.key)
    const entries = this.#buckets[bucket] ?? new Map<string, MapEntry>()
    this.#buckets[bucket] = entries
    const found = entries.get(entry.key)
    if (found !== undefined && !this.#replaces(entry, found)) return found
    if (entry.value !== undefined) deepFreeze(entry.value)
    this.#arrivals.next({ entry, previous: found, isFromFile })
    const previous = entries.get(entry.key)
    if (previous !== found && previous !== undefined && !this.#replaces(entry, previous)) return previous
    entries.set(entry.key, entry)
    if (previous !== undefined) this.sums.remove(bucket, previous)
    this.sums.add(bucket, entry)
    if (previous !== undefined && this.policy.usesMarks) this.#noteUncovered(entry, previous)
    // The store or a peer may send back a tombstone that we've already purged, and normally we purge it again right
    // away. If it can beat a new write, we keep it until the next collection, so that the writer can read it.
    if (!this.policy.ordersTombstones && hasEndedBy(entry, this.#purgeLimitMs())) this.#purgeSurplus(bucket)
    if (previous !== undefined || entries.has(entry.key)) this.#changes.next({ entry, previous, isFromFile })
    return entries.get(entry.key) ?? entry
  }

  /** Records how far a peer or a row's writer has purged. Its clock may be ahead, so we stop at our own horizon. */
  adoptPurge(untilMs: number, wallMs: number): void {
    this.#purgedUntilMs = Math.max(this.#purgedUntilMs, Math.min(untilMs, horizonAt(wallMs)))
    this.marks.exempt(untilMs)
  }

  /**
   * Records how far the file or replica that we're copying in full has purged. We lack the same tombstones as it does,
   * whatever our clock says, so stopping at our horizon would let their values return.
   */
  inheritPurge(untilMs: number): void {
    this.#purgedUntilMs = Math.max(this.#purgedUntilMs, untilMs)
  }

  /** Purges tombstones a minute after they pass our horizon, so comparisons in progress aren't affected. */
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

  /** For the same write, a TTL that was passed on from its writer replaces one that depends on two clocks agreeing. */
  #replaces(entry: MapEntry, current: MapEntry): boolean {
    if (this.wins(entry, current)) return true
    const knowsBetter = current.isDated === true && entry.isDated === undefined && entry.value !== undefined
    return knowsBetter && this.policy.usesTtls && isSameWrite(entry, current)
  }

  #noteUncovered(entry: MapEntry, previous: MapEntry): void {
    const { stamp, writerId, value } = previous
    const isUncovered = value !== undefined && !isSameWrite(entry, previous) && !this.marks.covers(previous)
    const write = this.#uncoveredBefore(previous) ?? (isUncovered ? { stamp, writerId } : undefined)
    if (write !== undefined) this.#uncovered.set(entry, write)
  }

  #uncoveredBefore(entry: MapEntry): WriteId | undefined {
    const write = this.#uncovered.get(entry)
    return write === undefined || this.marks.covers(write) ? undefined : write
  }

  /** Moves `sums.floorMs` to the purge cutoff, even if that means going backward after a clock change. */
  #moveFloor(floorMs: number): void {
    const beforeMs = this.sums.floorMs
    const isBetween = ({ expiresAt = Infinity }: MapEntry): boolean => expiresAt > floorMs && expiresAt <= beforeMs
    const returning = floorMs < beforeMs ? [...this.entries()].filter(isBetween) : []
    for (const entry of returning) this.sums.remove(bucketOf(entry.key), entry)
    this.sums.moveFloor(floorMs)
    this.marks.exempt(floorMs)
    for (const entry of returning) this.sums.add(bucketOf(entry.key), entry)
  }

  /** Purges a bucket's tombstones that are past the cutoff, except for the newest, which lose any large value. */
  #purgeSurplus(bucket: number): void {
    if (this.isEmpty(bucket)) return
    const limitMs = this.#purgeLimitMs()
    const tombstones = this.entriesIn(bucket).filter((entry) => hasEndedBy(entry, limitMs) && !this.isVisible(entry))
    const room = { deleted: keptPerBucket, expired: keptPerBucket, uncovered: keptPerBucket }
    for (const entry of tombstones.toSorted((a, b) => (b.expiresAt ?? 0) - (a.expiresAt ?? 0))) {
      const kind = this.#kindsOf(entry).find((candidate) => room[candidate] > 0)
      const kept = kind === undefined ? undefined : this.#smallFormOf(entry)
      if (kind === undefined || kept === undefined) this.#purge(bucket, entry)
      else room[kind] -= 1
      if (kept !== undefined && kept !== entry) this.#swap(bucket, entry, kept)
    }
  }

  /** Returns the allowances that an old tombstone may use, in order. */
  #kindsOf(entry: MapEntry): ('deleted' | 'expired' | 'uncovered')[] {
    return [
      isDeletion(entry) ? 'deleted' : 'expired',
      ...(this.#uncoveredBefore(entry) === undefined ? [] : (['uncovered'] as const)),
    ]
  }

  /** Returns a tombstone in a form that's small enough to keep, if there is one. Ordering it needs the value. */
  #smallFormOf(entry: MapEntry): MapEntry | undefined {
    const forms = !this.policy.ordersTombstones && entry.value !== undefined ? [entry, erased(entry)] : [entry]
    return forms.find((form) => bytesOf(form) <= maxKeptBytes)
  }

  #swap(bucket: number, entry: MapEntry, replacement: MapEntry): void {
    this.#buckets[bucket]?.set(entry.key, replacement)
    this.sums.remove(bucket, entry)
    this.sums.add(bucket, replacement)
    this.#noteUncovered(replacement, entry)
  }

  #purge(bucket: number, entry: MapEntry): void {
    this.#buckets[bucket]?.delete(entry.key)
    this.sums.remove(bucket, entry)
    this.#purgedUntilMs = Math.max(this.#purgedUntilMs, entry.expiresAt ?? 0)
    this.marks.exempt(this.purgedUntilMs)
  }
}
