import { fnv, mixed } from '../../../lib/pure/hash.js'
import { bytesOf, type MapEntry } from './entries.js'
import { Footprints } from './footprint.js'

export const bucketCount = 1024
export const minuteMs = 60_000

/** How long tombstones stay in the hashes, giving anti-entropy time to spread them to all replicas. */
const gcGraceMs = 3_600_000

/**
 * Returns the horizon: an hour before `wallMs`, rounded down to the minute. Entries that expired by then are excluded
 * from the hashes and the size limit.
 */
export const horizonAt = (wallMs: number): number => wholeMinuteOf(wallMs) - gcGraceMs

/**
 * Caps a requested horizon at the current minute. A peer whose clock is hours ahead asks for a horizon in our future.
 * That would leave unexpired values out of the hashes, so comparisons wouldn't notice if they were missing.
 */
export const limitedHorizon = (wantedMs: number, wallMs: number): number => Math.min(wantedMs, wholeMinuteOf(wallMs))

const wholeMinuteOf = (ms: number): number => Math.floor(ms / minuteMs) * minuteMs

/** A two-level Merkle tree that replicas compare to find out which buckets differ. */
export interface Hashes {
  /** The sum of all bucket hashes. */
  readonly root: number
  /** Four bytes per bucket, holding the sum of its entries' hashes. */
  readonly buckets: Buffer
}

export const hashIn = (buckets: Buffer, bucket: number): number => buckets.readInt32LE(4 * bucket)

/** Subtotals for the entries that expire in a given minute. */
interface MinuteSums {
  bytes: number
  footprint: number
  readonly hashByBucket: Map<number, number>
}

/**
 * Maintains the hashes and total size of the entries that haven't expired by a given horizon. Each comparison can use a
 * different horizon, so we keep per-minute subtotals. They let us move the horizon without rereading any entries.
 */
export class EntrySums {
  /** The total JSON size of all entries, expired or not. */
  allBytes = 0
  /** The total footprint of all entries, expired or not, including decoded copies. */
  allFootprint = 0
  readonly footprints = new Footprints()
  /** The earliest allowed horizon, as a whole minute. Older tombstones don't need per-minute subtotals. */
  #floorMs = -Infinity
  /** The next four fields cover the entries that expire after this time. */
  #horizonMs = -Infinity
  #bytes = 0
  #footprint = 0
  #root = 0
  readonly #buckets = Buffer.alloc(4 * bucketCount)
  /** Subtotals keyed by the end of their minute, in Unix ms. */
  readonly #minutes = new Map<number, MinuteSums>()

  get floorMs(): number {
    return this.#floorMs
  }

  /**
   * Changes the earliest allowed horizon. Before lowering it, the caller must remove the entries that expire between
   * the old and new values, and it must add them back afterwards.
   */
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

  footprintAfter(horizonMs: number): number {
    this.#moveHorizon(horizonMs)
    return this.#footprint
  }

  #change(bucket: number, entry: MapEntry, sign: 1 | -1): void {
    const { stamp, writerId, key, expiresAt = Infinity } = entry
    const hash = sign * mixed(fnv(`${stamp} ${writerId} ${key}`))
    const bytes = bytesOf(entry)
    const footprint = sign * (this.footprints.of(entry, bytes) + this.footprints.ofCopy(entry))
    const endMs = Math.ceil(expiresAt / minuteMs) * minuteMs
    this.allBytes += sign * bytes
    this.allFootprint += footprint
    if (endMs > this.#floorMs && endMs !== Infinity) this.#changeMinute(endMs, bucket, hash, sign * bytes, footprint)
    if (endMs <= this.#horizonMs) return
    this.#bytes += sign * bytes
    this.#footprint += footprint
    this.#addHash(bucket, hash)
  }

  #changeMinute(endMs: number, bucket: number, hash: number, bytes: number, footprint: number): void {
    const minute = this.#minutes.get(endMs) ?? { bytes: 0, footprint: 0, hashByBucket: new Map<number, number>() }
    const sum = ((minute.hashByBucket.get(bucket) ?? 0) + hash) | 0
    if (sum === 0) minute.hashByBucket.delete(bucket)
    else minute.hashByBucket.set(bucket, sum)
    minute.bytes += bytes
    minute.footprint += footprint
    if (minute.footprint === 0) this.#minutes.delete(endMs)
    else this.#minutes.set(endMs, minute)
  }

  #moveHorizon(wantedMs: number): void {
    const horizonMs = Math.max(wantedMs, this.#floorMs)
    const beforeMs = this.#horizonMs
    if (horizonMs === beforeMs) return
    this.#horizonMs = horizonMs
    const sign = horizonMs < beforeMs ? 1 : -1
    for (const [endMs, { bytes, footprint, hashByBucket }] of this.#minutes) {
      const isBetween = endMs > Math.min(beforeMs, horizonMs) && endMs <= Math.max(beforeMs, horizonMs)
      if (!isBetween) continue
      this.#bytes += sign * bytes
      this.#footprint += sign * footprint
      for (const [bucket, hash] of hashByBucket) this.#addHash(bucket, sign * hash)
    }
  }

  #addHash(bucket: number, change: number): void {
    this.#buckets.writeInt32LE((hashIn(this.#buckets, bucket) + change) | 0, 4 * bucket)
    this.#root = (this.#root + change) | 0
  }
}
