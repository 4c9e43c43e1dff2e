import { isRight } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import { defer, map, type Observable, of, switchMap, takeLast, tap } from 'rxjs'
import { versionOf } from '../lib/format.js'
import { slices$ } from '../lib/slices.js'
import type { LoadedRows } from '../storage/guarded-store.js'
import type { StoreClient, StoreReply } from '../storage/store-client.js'
import { neverDue, type StoreRow, type StoreWrite } from '../storage/store.js'
import type { MapContext } from './context.js'
import { entriesCodecOf, type MapEntry, storageEpochMs } from './entries.js'
import { bucketOf, buckets } from './entry-table.js'
import { rowFormat } from './format.js'
import { parseJson } from './json-lines.js'

/** In a map of 128 MiB, this many rows hold about 1 MiB. */
const rowsPerTurn = 8

/** The entries are in the column `meta`, because `state` does not accept all strings. */
const metaCodec = t.type({ format: t.literal(rowFormat.version), entries: entriesCodecOf(() => storageEpochMs) })

export const rowTypeOf = (mapName: string): string => `grapevine-rx:map:${mapName}`

/**
 * The rows of a map in a store: one for each bucket of the table. A load merges rows into the table. A save replaces them by
 * compare-and-set on the loaded version, so it never drops an entry that this node has not seen.
 *
 * Each stream emits once, or errors if the store fails.
 */
export class BucketRows {
  /** The buckets in which the table may have an entry that the row lacks. */
  readonly dirty = new Set<number>()
  /** The buckets whose rows this release cannot decode. They must not be saved. */
  readonly unreadable = new Set<number>()
  /** The version of each row, by its id, that the table has merged. */
  readonly #versions = new Map<string, number>()
  readonly #type: string

  constructor(
    private readonly context: MapContext,
    private readonly client: StoreClient,
  ) {
    this.#type = rowTypeOf(context.name)
    context.table.changes$.subscribe(({ entry }) => this.dirty.add(bucketOf(entry.key)))
  }

  /** Emits the buckets that have a row, or had one: a failover or a restore of the database can remove rows. */
  list$(): Observable<readonly number[]> {
    return this.client.list$(this.#type, '', buckets.length).pipe(
      map(valueOf),
      map((ids) => [...new Set([...ids, ...this.#versions.keys()])].map(Number).filter((bucket) => bucket in buckets)),
    )
  }

  /** Merges the rows that have changed into the table. */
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

  /** Saves the entries that the table has at the subscription. Emits the committed buckets. The others have had a conflict. */
  save$(batch: readonly number[]): Observable<readonly number[]> {
    if (batch.length === 0) return of([])
    return defer(() => {
      const writes = batch.map((bucket) => this.#writeOf(bucket))
      // A change during the call makes its bucket dirty again.
      for (const bucket of batch) this.dirty.delete(bucket)
      const recordOutcome = (reply: StoreReply<ReadonlySet<string>>): void => {
        for (const { id, version } of writes) {
          if (reply.kind === 'value' && reply.value.has(id)) this.#versions.set(id, version)
          else this.dirty.add(Number(id))
        }
      }
      return this.client.save$(this.#type, writes).pipe(
        tap(recordOutcome),
        map((reply) => Array.from(valueOf(reply), Number)),
      )
    })
  }

  #writeOf(bucket: number): StoreWrite {
    const id = String(bucket)
    const expectedVersion = this.#versions.get(id) ?? 0
    const meta = JSON.stringify(
      metaCodec.encode({ format: rowFormat.version, entries: this.context.table.entriesIn(bucket) }),
    )
    // `list` skips a row whose state is null.
    return { id, expectedVersion, version: this.client.nextVersion(expectedVersion), state: '{}', meta, ...neverDue }
  }

  #merge(bucket: number, row: StoreRow | undefined): void {
    const { table } = this.context
    const entries = row === undefined ? [] : this.#decode(row)
    if (entries === undefined) {
      this.unreadable.add(bucket)
      this.#versions.delete(String(bucket))
      return
    }
    this.unreadable.delete(bucket)
    if (row === undefined) this.#versions.delete(String(bucket))
    else this.#versions.set(row.id, row.version)
    for (const entry of entries) table.put(entry)

    const storedByKey = new Map(entries.map((entry) => [entry.key, entry]))
    const isStored = (entry: MapEntry): boolean => {
      const stored = storedByKey.get(entry.key)
      return stored !== undefined && !table.wins(entry, stored)
    }
    if (table.entriesIn(bucket).every(isStored)) this.dirty.delete(bucket)
    else this.dirty.add(bucket)
  }

  /** Reports an unreadable row, and returns `undefined` for it. */
  #decode({ id, meta }: StoreRow): readonly MapEntry[] | undefined {
    const json = parseJson(meta)
    const decoded = metaCodec.decode(json)
    if (isRight(decoded)) return decoded.right.entries
    const subject = `the row ${id} of the type "${this.#type}" in the store`
    const consequence = 'this node neither uses nor overwrites it'
    this.context.namespace.report(rowFormat.diagnose({ subject, version: versionOf(json), consequence }))
    return undefined
  }
}

const valueOf = <T>(reply: StoreReply<T>): T => {
  if (reply.kind === 'store-failed') throw new Error(reply.reason)
  return reply.value
}
