import type { Settings } from '../settings.js'
import { minSurplusTombstones, minTombstoneRounds } from '../tuning.js'
import type { Entry } from './entry.js'
import type { VersionedMap } from './versioned-map.js'

export type TombstoneSettings = Pick<Settings, 'tombstoneGraceMs' | 'roundIntervalMs' | 'maxKeysPerPeer'>

/** The most entries in the map of one node: its live keys, and as many tombstones. */
export const maxEntriesPerPeer = ({ maxKeysPerPeer }: Pick<Settings, 'maxKeysPerPeer'>): number => 2 * maxKeysPerPeer

/** The queue drops obsolete tombstones when its length exceeds twice the number of current ones plus this margin. */
const spare = 16

/**
 * Decides when this node collects its own tombstones, the death certificates of Demers et al. (1987, section 2).
 *
 * A peer that misses a tombstone has to copy the whole map again (`Resync`). So the choice is one of cost, not of correctness. The
 * oldest tombstone goes in three cases:
 *
 * 1. It is older than `tombstoneGraceMs`. Those of at least half that age go with it, because each collection has to reach all peers.
 * 2. It is some rounds old, and there are more tombstones than values. Connected peers have it by then, and for the others a resync
 *    is cheaper than the tombstones. A resync has as much time as this node needs to replace all of its values, so it completes over
 *    any link that carries the writes.
 * 3. The tombstones exceed their share of `maxEntriesPerPeer`, which peers enforce.
 */
export class TombstoneQueue {
  /** The tombstones from `#head` on, the oldest first. Some may have been overwritten or dropped since. */
  #queue: { readonly entry: Entry; readonly sinceMs: number }[] = []
  #head = 0
  #addedCount = 0
  /** The tombstones that were written up to this time go together, because the oldest of them has had its grace time. */
  #batchEndMs = -Infinity

  constructor(
    private readonly entries: VersionedMap,
    private readonly settings: TombstoneSettings,
  ) {}

  /** How many tombstones the queue refers to, obsolete ones included. */
  get size(): number {
    return this.#queue.length
  }

  add(entry: Entry, sinceMs: number): void {
    this.#queue.push({ entry, sinceMs })
    this.#addedCount += 1
    this.#compact()
  }

  /** How many tombstones were added since the last call. */
  takeAddedCount(): number {
    const count = this.#addedCount
    this.#addedCount = 0
    return count
  }

  /** Whether the map has more tombstones than peers accept. */
  get isOverLimit(): boolean {
    const { tombstoneCount, valueCount } = this.entries
    return tombstoneCount + Math.max(valueCount, this.settings.maxKeysPerPeer) > maxEntriesPerPeer(this.settings)
  }

  /** The oldest tombstone, if it is to be collected. It stays the oldest until the caller drops it from the map. */
  firstDue(nowMs: number): Entry | undefined {
    const { tombstoneGraceMs: graceMs } = this.settings
    this.#compact()
    for (let oldest = this.#queue[this.#head]; oldest !== undefined; oldest = this.#queue[this.#head]) {
      const { entry, sinceMs } = oldest
      if (this.entries.holds(entry)) {
        if (nowMs - sinceMs >= graceMs) this.#batchEndMs = nowMs - graceMs / 2
        return sinceMs <= this.#batchEndMs || this.#isDueByNumber(nowMs - sinceMs) ? entry : undefined
      }
      this.#head += 1
    }
    return undefined
  }

  #isDueByNumber(ageMs: number): boolean {
    const { tombstoneCount, valueCount } = this.entries
    const isSurplus = tombstoneCount > Math.max(valueCount, minSurplusTombstones)
    return (isSurplus && ageMs >= minTombstoneRounds * this.settings.roundIntervalMs) || this.isOverLimit
  }

  #compact(): void {
    if (this.size <= 2 * this.entries.tombstoneCount + spare) return
    this.#queue = this.#queue.slice(this.#head).filter(({ entry }) => this.entries.holds(entry))
    this.#head = 0
  }
}
