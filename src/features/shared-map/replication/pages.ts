// Pulls are paginated, one slice per page. The responder keeps no state between pages.
import { type MapEntry, takeSlice } from '../table/entries.js'
import type { MapRequests } from './requests.js'
import { type Hashes, hashIn } from '../table/entry-sums.js'
import { bucketOf, type EntryTable } from '../table/entry-table.js'

/** Builds one page of a pull. `next` is the first key that didn't fit, and is omitted on the last page. */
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

/** Returns how many of the requested buckets have fully arrived, given the latest page's `next` key. */
export const completeBuckets = (buckets: readonly number[], next: string | undefined): number =>
  next === undefined ? buckets.length : buckets.indexOf(bucketOf(next))

type PageRequest = MapRequests['pull']['request']
export type WantedBucket = PageRequest['wanted'][number]

/** Yields the requested entries, sorted by key within each bucket so a pull can resume partway through a bucket. */
function* entriesFor(table: EntryTable, hashes: Hashes, { wanted, from }: PageRequest): Generator<MapEntry, undefined> {
  for (const [index, [bucket, hash]] of wanted.entries()) {
    if (table.isEmpty(bucket) || hash === hashIn(hashes.buckets, bucket)) continue
    const entries = table.entriesIn(bucket).filter(({ key }) => index > 0 || key >= from)
    yield* entries.sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}
