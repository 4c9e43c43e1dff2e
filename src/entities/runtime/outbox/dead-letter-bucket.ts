/** In replicated memory, dead letters are the states of a few internal entities, the buckets. So they fail over like any entity. */
import * as t from 'io-ts'
import { struct } from '../../cluster/rpcs.js'
import { StoredLetter } from './dead-letter-storage.js'

export const bucketCount = 64
/** In characters. A bucket keeps its newest letter even if that alone is longer. */
export const maxBucketLength = 128 * 1024

/** The ids of the application cannot contain NUL. */
const bucketPrefix = '\0dead-letters/'

export const bucketId = (index: number): string => `${bucketPrefix}${index}`

export const isBucketId = (id: string): boolean => id.startsWith(bucketPrefix)

export const BucketWrite = struct(
  { key: t.string, expectedVersion: t.number, version: t.number },
  { letter: StoredLetter },
)
type BucketWrite = t.TypeOf<typeof BucketWrite>

export interface BucketReply {
  readonly isSaved: boolean
  /** How many old letters the write has pushed out. */
  readonly droppedCount: number
}

export interface BucketItem {
  readonly version: number
  readonly letter: StoredLetter
}

/** The oldest item comes first. */
export const itemsOf = (state: string | null): BucketItem[] => JSON.parse(state ?? '[]') as BucketItem[]

export const writeToBucket = (
  state: string | null,
  { key, expectedVersion, version, letter }: BucketWrite,
): { readonly state: string | null; readonly reply: BucketReply } => {
  const before = itemsOf(state)
  const previous = before.find((item) => item.letter.event.key === key)
  if ((previous?.version ?? 0) !== expectedVersion) return { state, reply: { isSaved: false, droppedCount: 0 } }
  const items = before.filter((item) => item !== previous)
  if (letter !== undefined) items.push({ version, letter })
  const kept = items.map((item) => JSON.stringify(item))
  let length = kept.reduce((sum, json) => sum + json.length, 0)
  while (length > maxBucketLength && kept.length > 1) length -= (kept.shift() as string).length
  const reply = { isSaved: true, droppedCount: items.length - kept.length }
  return { state: kept.length === 0 ? null : `[${kept.join()}]`, reply }
}
