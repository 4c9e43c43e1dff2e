import { Backoff } from '../lib/backoff.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerName } from '../protocol/message.js'
import { maxGaps, maxGapTimeouts } from './tuning.js'

interface Gap {
  /** The version before the gap. */
  readonly version: number
  readonly backoff: Backoff
}

/**
 * Decides when to request writes that are missing between the copy held here and a rumor.
 *
 * The sender of the rumor has the missing writes, so the node requests them at once. Otherwise one lost push would make all later
 * pushes useless until the next round. Requests without effect become rare: there may be no capacity here for the writes.
 */
export class GapRequests {
  readonly #gaps = new BoundedMap<PeerName, Gap>(maxGaps)

  /**
   * Returns whether to request what follows `version` now, and if so, notes the request. A reply may take `timeoutMs`.
   */
  request(name: PeerName, version: number, nowMs: number, timeoutMs: number): boolean {
    let gap = this.#gaps.get(name)
    if (gap?.backoff.isActive(nowMs) === true) return false
    if (gap?.version !== version) {
      gap = { version, backoff: new Backoff(timeoutMs, maxGapTimeouts * timeoutMs) }
      this.#gaps.set(name, gap)
    }
    gap.backoff.failed(nowMs)
    return true
  }

  /** A rumor continued the copy: there is no gap any more. */
  filled(name: PeerName): void {
    this.#gaps.delete(name)
  }
}
