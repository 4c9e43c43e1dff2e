// A pull fetches buckets in pages of one slice each. The responder keeps no state between two pages.
import { type MapEntry, takeSlice } from '../table/entries.js'
import type { MapRequests } from './requests.js'
import { type Hashes, hashIn } from '../table/entry-sums.js'
import { bucketOf, type EntryTable } from '../table/entry-table.js'

/** `next` is the first key that did not fit. The last page has none. */
export const pageFor = (
  table: EntryTable,
  hashes: Hashes,
  request: PageRequest,
): { entries: MapEntry[]; next?: string } => {
  const unsent = entriesFor(table, hashes, request)
  const entries = takeSlice(unsent)
  const next = unsent.next().value
  return next === undefined ? { entries } : { entries, next: next.key }
}

/** How many of the wanted buckets are complete after a page with this `next`. */
export const completeBuckets = (buckets: readonly number[], next: string | undefined): number =>
  next === undefined ? buckets.length : buckets.indexOf(bucketOf(next))

type PageRequest = MapRequests['pull']['request']
export type WantedBucket = PageRequest['wanted'][number]

/** The keys of a bucket are sorted, so that a pull can continue inside a bucket with large values. */
function* entriesFor(table: EntryTable, hashes: Hashes, { wanted, from }: PageRequest): Generator<MapEntry, undefined> {
  for (const [index, [bucket, hash]] of wanted.entries()) {
    if (table.isEmpty(bucket) || hash === hashIn(hashes.buckets, bucket)) continue
    const entries = table.entriesIn(bucket).filter(({ key }) => index > 0 || key >= from)
    yield* entries.sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}
