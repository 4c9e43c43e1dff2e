import { fnv, mixed } from '../../../lib/pure/hash.js'
import { bytesOf, type MapEntry } from './entries.js'

export const bucketCount = 1024
export const minuteMs = 60_000

/** The hashes cover a tombstone for this long, so that anti-entropy brings it to all replicas. */
const gcGraceMs = 3_600_000

/** The horizon of a clock: a whole minute, about an hour ago. An entry that has expired by then is in no hash, and takes no room. */
export const horizonAt = (wallMs: number): number => wholeMinuteOf(wallMs) - gcGraceMs

/** A clock that is hours ahead must not hide live values, so a node moves a wanted horizon no further than its own present. */
export const limitedHorizon = (wantedMs: number, wallMs: number): number => Math.min(wantedMs, wholeMinuteOf(wallMs))

const wholeMinuteOf = (ms: number): number => Math.floor(ms / minuteMs) * minuteMs

/** A Merkle tree with two levels. Replicas compare it to find the entries in which they differ. */
export interface Hashes {
  /** The sum of the hashes of all buckets. */
  readonly root: number
  /** Four bytes for each bucket: the sum of the hashes of its entries. */
  readonly buckets: Buffer
}

export const hashIn = (buckets: Buffer, bucket: number): number => buckets.readInt32LE(4 * bucket)

/** What the entries that expire within one minute add to the sums. */
interface MinuteSums {
  bytes: number
  readonly hashByBucket: Map<number, number>
}

/**
 * The hashes and the size of those entries of a table that expire after a horizon, or never. Each comparison may have another
 * horizon, so the sums are also kept for each minute, and a change of the horizon reads no entry.
 */
export class EntrySums {
  /** The size of all entries as JSON, whatever their expiry. */
  allBytes = 0
  /** No horizon is earlier than this whole minute, so the old tombstones that a table keeps need no sums for their minutes. */
  #floorMs = -Infinity
  /** The next three fields cover the entries that expire after this time. */
  #horizonMs = -Infinity
  #bytes = 0
  #root = 0
  readonly #buckets = Buffer.alloc(4 * bucketCount)
  /** By the end of the minute, in Unix ms. */
  readonly #minutes = new Map<number, MinuteSums>()

  get floorMs(): number {
    return this.#floorMs
  }

  /** To lower the floor, remove the entries that expire between the two floors first, and add them again afterwards. */
  moveFloor(floorMs: number): void {
    this.#floorMs = floorMs
    this.#moveHorizon(this.#horizonMs)
    for (const endMs of this.#minutes.keys()) if (endMs <= floorMs) this.#minutes.delete(endMs)
  }

  add(bucket: number, entry: MapEntry): void {
    this.#change(bucket, entry, 1)
  }

  remove(bucket: number, entry: MapEntry): void {
    this.#change(bucket, entry, -1)
  }

  hashesAfter(horizonMs: number): Hashes {
    this.#moveHorizon(horizonMs)
    return { root: this.#root, buckets: Buffer.from(this.#buckets) }
  }

  bytesAfter(horizonMs: number): number {
    this.#moveHorizon(horizonMs)
    return this.#bytes
  }

  #change(bucket: number, entry: MapEntry, sign: 1 | -1): void {
    const { stamp, writerId, key, expiresAt = Infinity } = entry
    const hash = sign * mixed(fnv(`${stamp} ${writerId} ${key}`))
    const bytes = sign * bytesOf(entry)
    const endMs = Math.ceil(expiresAt / minuteMs) * minuteMs
    this.allBytes += bytes
    if (endMs > this.#floorMs && endMs !== Infinity) this.#changeMinute(endMs, bucket, hash, bytes)
    if (endMs <= this.#horizonMs) return
    this.#bytes += bytes
    this.#addHash(bucket, hash)
  }

  #changeMinute(endMs: number, bucket: number, hash: number, bytes: number): void {
    const minute = this.#minutes.get(endMs) ?? { bytes: 0, hashByBucket: new Map<number, number>() }
    const sum = ((minute.hashByBucket.get(bucket) ?? 0) + hash) | 0
    if (sum === 0) minute.hashByBucket.delete(bucket)
    else minute.hashByBucket.set(bucket, sum)
    minute.bytes += bytes
    if (minute.bytes === 0) this.#minutes.delete(endMs)
    else this.#minutes.set(endMs, minute)
  }

  #moveHorizon(wantedMs: number): void {
    const horizonMs = Math.max(wantedMs, this.#floorMs)
    const beforeMs = this.#horizonMs
    if (horizonMs === beforeMs) return
    this.#horizonMs = horizonMs
    const sign = horizonMs < beforeMs ? 1 : -1
    for (const [endMs, { bytes, hashByBucket }] of this.#minutes) {
      const isBetween = endMs > Math.min(beforeMs, horizonMs) && endMs <= Math.max(beforeMs, horizonMs)
      if (!isBetween) continue
      this.#bytes += sign * bytes
      for (const [bucket, hash] of hashByBucket) this.#addHash(bucket, sign * hash)
    }
  }

  #addHash(bucket: number, change: number): void {
    this.#buckets.writeInt32LE((hashIn(this.#buckets, bucket) + change) | 0, 4 * bucket)
    this.#root = (this.#root + change) | 0
  }
}
