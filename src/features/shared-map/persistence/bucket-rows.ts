import { isRight } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import { concat, concatAll, defer, map, type Observable, of, switchMap, takeLast, tap, toArray } from 'rxjs'
import { versionOf } from '../../../gossip/for-features.js'
import { parseJson } from '../../../lib/pure/json.js'
import { slices$ } from '../../common/slices.js'
import {
  type LoadedRows,
  type StoreClient,
  type StoreReply,
  type StoreRow,
  type StoreWrite,
  valueOf,
} from '../../storage/for-features.js'
import type { MapContext } from '../context.js'
import {
  entriesCodecOf,
  isSameWrite,
  type MapEntry,
  storageEpochMs,
  valueAt,
  withoutExpiredValue,
} from '../table/entries.js'
import { limitedHorizon } from '../table/entry-sums.js'
import { bucketOf, buckets } from '../table/entry-table.js'
import { buriedIfOutdated } from '../table/outdated.js'
import { rowFormat } from '../format.js'

/** Rows to merge per event loop turn. That's about 1 MiB in a 128 MiB map. */
const rowsPerTurn = 8
/** How long an expired value may stay in a row before we force a save to erase it. Any earlier save erases it too. */
const erasureDelayMs = 300_000

/** Entries go in the `meta` column, because `state` can't hold arbitrary strings. */
const metaCodec = t.intersection([
  t.type({ format: t.literal(rowFormat.version), entries: entriesCodecOf(() => storageEpochMs) }),
  /** The row's writer may have purged tombstones up to this time. Omitted if it hasn't purged any. */
  t.partial({ purgedUntilMs: t.number }),
])
type RowMeta = Omit<t.TypeOf<typeof metaCodec>, 'format'>

export const rowTypeOf = (mapName: string): string => `grapevine-rx:map:${mapName}`

/** Dates a value by its writer's clock, so that a node with a wrong clock can't shift the expiry by saving the row. */
const withStoredDate = (entry: MapEntry): MapEntry =>
  entry.value === undefined || entry.expiresAt === undefined || entry.isDated === true
    ? entry
    : { ...entry, visibleUntil: entry.expiresAt }

export type SaveOutcome =
  | { readonly kind: 'committed' | 'conflict'; readonly bucket: number }
  | { readonly kind: 'refused'; readonly bucket: number; readonly reason: string }

/**
 * Stores a map as one row per table bucket. Loading merges rows into the table. Saving replaces them with a
 * compare-and-set on the loaded version, so we never overwrite an entry we haven't seen.
 *
 * Each stream emits once, or errors if the store fails.
 */
export class BucketRows {
  /** Buckets that need saving, because their row may be missing an entry or contains expired values. */
  readonly dirty = new Set<number>()
  /** Buckets whose rows this release can't decode. They must not be saved. */
  readonly unreadable = new Set<number>()
  /** The sequence number of the table's last change. */
  lastChange = 0
  /** For each bucket, the first and last changes that its row may lack. Unlike `dirty`, it includes saves in flight. */
  readonly #unstored = new Map<number, { readonly first: number; readonly last: number }>()
  /** The last version of each row that we merged, by row ID. */
  readonly #versions = new Map<string, number>()
  /** When each bucket's row must be saved to erase its expired values, in Unix ms. */
  readonly #erasuresMs = new Map<number, number>()
  readonly #type: string

  constructor(
    private readonly context: MapContext,
    private readonly client: StoreClient,
  ) {
    this.#type = rowTypeOf(context.name)
    context.table.changes$.subscribe(({ entry, previous }) => {
      // A new process loads expired entries from the store without their values, then gets the same entries from peers
      // with the values still attached. Saving would just erase those values again, so the row isn't dirty.
      // Nor is it dirty if a peer has only corrected the expiry.
      const addsValue = previous?.value === undefined && valueAt(entry, context.namespace.clock().wallMs) !== undefined
      if (isSameWrite(entry, previous) && !addsValue) return
      this.lastChange += 1
      this.#markDirty(bucketOf(entry.key), this.lastChange)
    })
  }

  /** Whether we've loaded or saved a row for this bucket. */
  has(bucket: number): boolean {
    return this.#versions.has(String(bucket))
  }

  /** Whether the rows have every entry that the table had after the given change, or a newer one. */
  haveChangesUpTo(change: number): boolean {
    return this.unreadable.size === 0 && [...this.#unstored.values()].every(({ first }) => first > change)
  }

  /** Emits the buckets that have a row or used to have one, since a database failover or restore can remove rows. */
  list$(): Observable<readonly number[]> {
    return this.client.list$(this.#type).pipe(
      map(valueOf),
      map((ids) => [...new Set([...ids, ...this.#versions.keys()])].map(Number).filter((bucket) => bucket in buckets)),
    )
  }

  /** Loads the rows that have changed and merges them into the table. */
  load$(batch: readonly number[]): Observable<unknown> {
    const merge$ = ({ rows, unchanged }: LoadedRows): Observable<unknown> => {
      const changed = batch.filter((bucket) => !unchanged.has(String(bucket)))
      return slices$(changed, this.context.namespace.scheduler, rowsPerTurn).pipe(
        tap((slice) => {
          for (const bucket of slice) this.#merge(bucket, rows.get(String(bucket)))
        }),
        takeLast(1),
      )
    }
    return this.client.load$(this.#type, batch.map(String), this.#versions).pipe(map(valueOf), switchMap(merge$))
  }

  markExpiredAsDirty(): void {
    const { wallMs } = this.context.namespace.clock()
    for (const [bucket, erasureMs] of this.#erasuresMs) if (erasureMs <= wallMs) this.dirty.add(bucket)
  }

  /** Saves the given buckets as they are at subscription time. */
  save$(batch: readonly number[]): Observable<readonly SaveOutcome[]> {
    if (batch.length === 0) return of([])
    return defer(() => {
      const rows = batch.map((bucket) => {
        const entries = this.#entriesToStore(bucket)
        return { bucket, entries, write: this.#writeOf(bucket, entries) }
      })
      // If a bucket changes during the save, it's marked dirty again.
      for (const bucket of batch) this.dirty.delete(bucket)
      const { lastChange } = this
      const recordReply = (reply: StoreReply<ReadonlySet<string>>): void => {
        for (const { bucket, entries, write } of rows) {
          if (reply.kind === 'value' && reply.value.has(write.id)) {
            this.#remember(bucket, write.version, entries)
            this.#noteStored(bucket, lastChange)
          } else {
            this.dirty.add(bucket)
          }
        }
      }
      const writes = rows.map(({ write }) => write)
      return this.client.save$(this.#type, writes).pipe(
        tap(recordReply),
        switchMap((reply) => this.#outcomes$(batch, reply)),
      )
    })
  }

  #outcomes$(batch: readonly number[], reply: StoreReply<ReadonlySet<string>>): Observable<readonly SaveOutcome[]> {
    if (reply.kind === 'store-failed' && reply.isPermanent) {
      // The database doesn't say which row it rejected, so retry them one at a time.
      if (batch.length > 1) return concat(...batch.map((bucket) => this.save$([bucket]))).pipe(concatAll(), toArray())
      return of(batch.map((bucket): SaveOutcome => ({ kind: 'refused', bucket, reason: reply.reason })))
    }
    const saved = valueOf(reply)
    return of(
      batch.map((bucket): SaveOutcome => ({ kind: saved.has(String(bucket)) ? 'committed' : 'conflict', bucket })),
    )
  }

  /** @param change The earliest change that the row may lack. */
  #markDirty(bucket: number, change: number): void {
    this.dirty.add(bucket)
    const first = Math.min(change, this.#unstored.get(bucket)?.first ?? Infinity)
    this.#unstored.set(bucket, { first, last: this.lastChange })
  }

  #noteStored(bucket: number, upToChange: number): void {
    const last = this.#unstored.get(bucket)?.last ?? 0
    if (last <= upToChange) this.#unstored.delete(bucket)
    else this.#unstored.set(bucket, { first: upToChange + 1, last })
  }

  #entriesToStore(bucket: number): MapEntry[] {
    const { wallMs } = this.context.namespace.clock()
    return this.context.table.entriesIn(bucket).map((entry) => withStoredDate(withoutExpiredValue(entry, wallMs)))
  }

  /**
   * Records a row's version, and schedules the save that will erase its expired values. If a value has already expired,
   * the delay is measured from now. A node with a slower clock may have just restored that value, and erasing it right
   * away would make the two nodes undo each other's saves on every poll.
   */
  #remember(bucket: number, version: number, entries: readonly MapEntry[]): void {
    const firstExpiryMs = entries
      .filter(({ value }) => value !== undefined)
      .reduce((firstMs, { visibleUntil = Infinity }) => Math.min(firstMs, visibleUntil), Infinity)
    this.#versions.set(String(bucket), version)
    this.#erasuresMs.set(bucket, Math.max(firstExpiryMs, this.context.namespace.clock().wallMs) + erasureDelayMs)
  }

  #forget(bucket: number): void {
    this.#versions.delete(String(bucket))
    this.#erasuresMs.delete(bucket)
  }

  #writeOf(bucket: number, entries: readonly MapEntry[]): StoreWrite {
    const id = String(bucket)
    const expectedVersion = this.#versions.get(id) ?? 0
    const { purgedUntilMs } = this.context.table
    const purged = purgedUntilMs > 0 && { purgedUntilMs }
    const meta = JSON.stringify(metaCodec.encode({ format: rowFormat.version, entries, ...purged }))
    return { id, expectedVersion, version: this.client.nextVersion(expectedVersion), state: '{}', meta }
  }

  #merge(bucket: number, row: StoreRow | undefined): void {
    const { table, namespace } = this.context
    const meta = row === undefined ? { entries: [] } : this.#decode(row)
    if (meta === undefined) {
      this.unreadable.add(bucket)
      this.#forget(bucket)
      return
    }
    const { entries, purgedUntilMs = 0 } = meta
    this.unreadable.delete(bucket)
    if (row === undefined) this.#forget(bucket)
    else this.#remember(bucket, row.version, entries)
    table.adoptPurge(purgedUntilMs, namespace.clock().wallMs)
    for (const entry of entries) table.put(buriedIfOutdated(this.context, entry))

    const storedByKey = new Map(entries.map((entry) => [entry.key, entry]))
    // The row may lack one of our tombstones because its writer has already purged it. Count that tombstone as stored.
    // Otherwise, we'd keep adding it back, and the other replica would keep removing it.
    const horizonMs = limitedHorizon(purgedUntilMs, namespace.clock().wallMs)
    const isStored = (entry: MapEntry): boolean => {
      const stored = storedByKey.get(entry.key)
      return stored === undefined ? (entry.expiresAt ?? Infinity) <= horizonMs : !table.wins(entry, stored)
    }
    if (!this.#entriesToStore(bucket).every(isStored))
      return this.#markDirty(bucket, this.#unstored.get(bucket)?.first ?? 0)
    this.dirty.delete(bucket)
    this.#noteStored(bucket, this.lastChange)
  }

  /** Decodes a row. If it's unreadable, reports a diagnostic and returns `undefined`. */
  #decode({ id, meta }: StoreRow): RowMeta | undefined {
    const json = parseJson(meta)
    const decoded = metaCodec.decode(json)
    if (isRight(decoded)) return decoded.right
    const subject = `row ${id} of type "${this.#type}" in the store`
    const consequence = 'this node will not use or overwrite it'
    this.context.namespace.report(rowFormat.diagnose({ subject, version: versionOf(json), consequence }))
    return undefined
  }
}
