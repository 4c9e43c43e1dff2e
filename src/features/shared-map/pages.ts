// A pull fetches buckets in pages of one slice each. The responder keeps no state between two pages.
import { type MapEntry, takeSlice } from './entries.js'
import type { MapRequests } from './requests.js'
import { bucketOf, type EntryTable } from './entry-table.js'

/** The rest of a pull: these buckets, beginning at the key `from` in the first one. */
export interface Remainder {
  readonly buckets: readonly number[]
  readonly from: string
}

export interface EntryPage {
  readonly entries: readonly MapEntry[]
  /** The first key that did not fit. The last page has none. */
  readonly next?: string
}

/**
 * Each request carries the current hashes, so the responder skips a bucket whose missing write has arrived meanwhile.
 *
 * @param uncopied The buckets to send even if their hashes are equal, because the hashes do not cover old tombstones.
 */
export const pageRequestOf = (
  table: EntryTable,
  { buckets, from }: Remainder,
  uncopied: ReadonlySet<number>,
): PageRequest => ({
  wanted: buckets.map((bucket) => [bucket, uncopied.has(bucket) ? null : table.hash(bucket)]),
  from,
})

export const pageFor = (table: EntryTable, request: PageRequest): EntryPage => {
  const unsent = entriesFor(table, request)
  const entries = takeSlice(unsent)
  const next = unsent.next().value
  return next === undefined ? { entries } : { entries, next: next.key }
}

/** What remains of a pull of these buckets after a page with this `next`. */
export const remainderAt = (buckets: readonly number[], next: string): Remainder => ({
  buckets: buckets.slice(buckets.indexOf(bucketOf(next))),
  from: next,
})

/** The buckets of a remainder that are complete after a page with this `next`. */
export const bucketsBefore = ({ buckets }: Remainder, next: string | undefined): readonly number[] =>
  next === undefined ? buckets : buckets.slice(0, buckets.indexOf(bucketOf(next)))

type PageRequest = MapRequests['pull']['request']

/** The keys of a bucket are sorted, so that a pull can continue inside a bucket with large values. */
function* entriesFor(table: EntryTable, { wanted, from }: PageRequest): Generator<MapEntry, undefined> {
  for (const [index, [bucket, hash]] of wanted.entries()) {
    if (table.isEmpty(bucket) || hash === table.hash(bucket)) continue
    const entries = table.entriesIn(bucket).filter(({ key }) => index > 0 || key >= from)
    yield* entries.sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}
