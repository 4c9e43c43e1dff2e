import type { Entry } from '../maps/entry.js'
import type { VersionedMap } from '../maps/versioned-map.js'
import type { Settings } from '../settings.js'

/**
 * How many rounds to keep tombstones even when there's a surplus (case 2 in `TombstoneQueue`). This gives peers time to
 * receive them despite lost messages or a short pause.
 */
const minTombstoneRounds = 10

/**
 * Up to this many tombstones never count as surplus. They take little memory and can let a returning peer catch up
 * without a resync.
 */
const minSurplusTombstones = 1024

export type TombstoneSettings = Pick<Settings, 'tombstoneGraceMs' | 'roundIntervalMs' | 'maxKeysPerPeer'>

/** Returns the maximum entries in one node's map: its key limit, plus an equal number of tombstones. */
export const maxEntriesPerPeer = ({ maxKeysPerPeer }: Pick<Settings, 'maxKeysPerPeer'>): number => 2 * maxKeysPerPeer

/**
 * Decides when to garbage-collect our tombstones, the death certificates of Demers et al. (1987, section 2).
 *
 * A peer that misses a tombstone recopies the whole map (`Resync`), so this affects cost rather than correctness. The
 * oldest tombstone is collected in three cases:
 *
 * 1. It's older than `tombstoneGraceMs`. Tombstones that are at least half that age are collected with it, because each
 *    collection has to be gossiped to every peer.
 * 2. It's several rounds old and tombstones outnumber values. Connected peers have it by then, and for the rest a
 *    resync is cheaper than the tombstones. A resync starts over if we collect tombstones that are newer than it, but
 *    those only outnumber our values once we've written a whole map's worth. Any link that keeps up with our writes can
 *    copy the map in that time.
 * 3. Tombstones exceed their share of `maxEntriesPerPeer`, which peers enforce.
 */
export class TombstoneQueue {
  /** How many tombstones were added since the owner last reset this number. */
  addedCount = 0
  /**
   * The tombstones, oldest first, starting at index `#head`. Some of them may be obsolete. A heap would make deletes
   * nearly twice as slow.
   */
  #byAge: { readonly entry: Entry; readonly sinceMs: number }[] = []
  #head = 0
  /** Tombstones written up to this time are collected together, because the oldest one's grace period is over. */
  #batchEndMs = -Infinity

  constructor(
    private readonly entries: VersionedMap,
    private readonly settings: TombstoneSettings,
  ) {}

  add(entry: Entry, sinceMs: number): void {
    this.#byAge.push({ entry, sinceMs })
    this.addedCount += 1
    this.#compact()
  }

  get isOverLimit(): boolean {
    const { tombstoneCount, valueCount } = this.entries
    return tombstoneCount + Math.max(valueCount, this.settings.maxKeysPerPeer) > maxEntriesPerPeer(this.settings)
  }

  /**
   * Returns the oldest tombstone if it's due for collection. It stays queued until the caller drops it from the map.
   */
  firstDue(nowMs: number): Entry | undefined {
    const { tombstoneGraceMs: graceMs, roundIntervalMs } = this.settings
    const { tombstoneCount, valueCount } = this.entries
    this.#compact()
    let oldest = this.#byAge[this.#head]
    while (oldest !== undefined && !this.entries.contains(oldest.entry)) {
      this.#head += 1
      oldest = this.#byAge[this.#head]
    }
    if (oldest === undefined) return undefined
    const ageMs = nowMs - oldest.sinceMs
    if (ageMs >= graceMs) this.#batchEndMs = nowMs - graceMs / 2
    const isSurplus =
      tombstoneCount > Math.max(valueCount, minSurplusTombstones) && ageMs >= minTombstoneRounds * roundIntervalMs
    return oldest.sinceMs <= this.#batchEndMs || isSurplus || this.isOverLimit ? oldest.entry : undefined
  }

  /** Frees obsolete tombstones once they make up more than half the queue. */
  #compact(): void {
    if (this.#byAge.length <= 2 * this.entries.tombstoneCount) return
    this.#byAge = this.#byAge.slice(this.#head).filter(({ entry }) => this.entries.contains(entry))
    this.#head = 0
  }
}
