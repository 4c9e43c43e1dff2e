import * as t from 'io-ts'
import {
  count,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  interval,
  map,
  type Observable,
  startWith,
  switchMap,
  take,
  tap,
} from 'rxjs'
import { parseJson } from '../../../lib/pure/json.js'
import { listOf } from '../../common/guards.js'
import { type StoreClient, type StoreRow, valueOf } from '../../storage/for-features.js'
import type { MapContext } from '../context.js'
import { rowFormat } from '../format.js'
import { buckets } from '../table/entry-table.js'
import { type MarkList, markListCodec } from '../table/writer-marks.js'
import { type BucketRows, rowTypeOf } from './bucket-rows.js'

/** The row's ID, which can't clash with a bucket's number. */
const rowId = 'marks'
/** How often to save marks that have risen. A crash of every replica loses the rest, which only weakens later deletions. */
const saveIntervalMs = 60_000
/** How often to check whether the other rows have caught up with the marks. */
const checkIntervalMs = 1000
/** The same while closing, when a save that's in flight is all that we wait for. */
const closingCheckIntervalMs = 10

/** The table's marks at some point, and the last change that they may cover. */
interface MarksSnapshot {
  readonly version: number
  readonly list: MarkList
  readonly lastChange: number
}

const metaCodec = t.intersection([
  markListCodec,
  /** `buckets` lists those that had a row. */
  t.type({ format: t.literal(rowFormat.version), buckets: listOf(t.number) }),
])

/**
 * Keeps the table's marks in the store, so that they survive a full restart. The row is saved after the entries that it
 * covers, and loaded before them. Both streams error if the store fails.
 */
export class MarksRow {
  /** The version of the table's marks as of our last save. */
  #savedVersion = 0
  readonly #type: string

  constructor(
    private readonly context: MapContext,
    private readonly client: StoreClient,
    private readonly rows: BucketRows,
  ) {
    this.#type = rowTypeOf(context.name)
  }

  /**
   * Adopts the stored marks, unless a row is missing or unreadable, since its values would then count as deleted.
   *
   * @param reload$ Loads every row again, and then completes.
   */
  restore$(reload$: Observable<unknown>): Observable<unknown> {
    const { rows, context } = this
    return this.#load$().pipe(
      map((row) => row && parseJson(row.meta)),
      filter(metaCodec.is),
      switchMap((meta) =>
        reload$.pipe(
          count(),
          filter(() => meta.buckets.every((bucket) => rows.has(bucket)) && rows.unreadable.size === 0),
          tap(() => context.table.marks.adopt(meta)),
        ),
      ),
    )
  }

  /**
   * Saves the marks at regular intervals. Only subscribe once every row has been loaded.
   *
   * @param isSaver Whether it's our job. All replicas have about the same marks, and the row can reach 300 kB.
   */
  keepSaving$(isSaver: () => boolean): Observable<unknown> {
    const { scheduler } = this.context.namespace
    const save$ = () => this.#saveOnceCovered$(this.snapshot(), interval(checkIntervalMs, scheduler))
    return interval(saveIntervalMs, scheduler).pipe(filter(isSaver), exhaustMap(save$))
  }

  /**
   * Saves the marks one last time, if they've risen.
   *
   * @param earlier The marks from before the handover saved the rows. We use these if entries have arrived since.
   */
  saveNow$(earlier: MarksSnapshot): Observable<unknown> {
    const checks$ = interval(closingCheckIntervalMs, this.context.namespace.scheduler).pipe(startWith(0))
    const isCaughtUp = this.rows.haveChangesUpTo(this.rows.lastChange)
    return this.#saveOnceCovered$(isCaughtUp ? this.snapshot() : earlier, checks$)
  }

  snapshot(): MarksSnapshot {
    const { stamps, table } = this.context
    stamps.publish()
    return { version: table.marks.version, list: table.marks.listSince(0), lastChange: this.rows.lastChange }
  }

  #saveOnceCovered$({ version, list, lastChange }: MarksSnapshot, checks$: Observable<unknown>): Observable<unknown> {
    if (version <= this.#savedVersion) return EMPTY
    return checks$.pipe(
      filter(() => this.rows.haveChangesUpTo(lastChange)),
      take(1),
      switchMap(() => (version <= this.#savedVersion ? EMPTY : this.#save$(list))),
      tap((isSaved) => {
        if (isSaved) this.#savedVersion = version
      }),
    )
  }

  #save$(list: MarkList): Observable<boolean> {
    return this.#load$().pipe(
      switchMap((row) => {
        const expectedVersion = row?.version ?? 0
        const version = this.client.nextVersion(expectedVersion)
        const meta = JSON.stringify({
          format: rowFormat.version,
          ...list,
          buckets: buckets.filter((bucket) => this.rows.has(bucket)),
        })
        return this.client.save$(this.#type, [{ id: rowId, expectedVersion, version, state: '{}', meta }])
      }),
      map((reply) => valueOf(reply).has(rowId)),
    )
  }

  #load$(): Observable<StoreRow | undefined> {
    return defer(() => this.client.load$(this.#type, [rowId])).pipe(map((reply) => valueOf(reply).rows.get(rowId)))
  }
}
