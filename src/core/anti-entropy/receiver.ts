import { BoundedMap } from '../lib/bounded-map.js'
import { Backoff } from '../lib/pacing.js'
import type { Hearsay } from '../membership/admission.js'
import type { Identity } from '../membership/identity.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { StateMerger } from '../membership/state-merger.js'
import type { Delta, DigestRow, PeerName, RumorMessage } from '../protocol/message.js'
import type { PeerState } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import { manyNewPeers, maxGaps, maxGapTimeouts } from '../tuning.js'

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

/** Receives rows and deltas. Those about other peers are merged into the state; those about this node's own name are checked. */
export class Receiver {
  readonly #gaps = new GapRequests()

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly merger: StateMerger,
    private readonly identity: Identity,
    private readonly hearsay: Hearsay,
  ) {}

  /** Returns the state of the peer in the row, if this node knows it. */
  receiveRow(row: DigestRow, sender: PeerName): PeerState | undefined {
    if (row.name !== this.context.own.name) return this.merger.mergeRow(row, sender)
    if (row.generation !== 0) this.identity.heard(row)
    return this.context.own
  }

  /**
   * Returns whether there is more to fetch at once: the rest of a state that was cut, or further peers.
   */
  receiveDeltas(deltas: readonly Delta[], sender: PeerName, isRumor: boolean): boolean {
    const { name } = this.context.own
    const sizeBefore = this.peers.size
    let isIncomplete = false
    this.merger.reviveFailed(deltas)
    for (const delta of deltas) {
      if (delta.name === name) {
        this.identity.heard(delta)
        continue
      }
      const isConfirmedRumor = this.hearsay.confirm(delta.name)
      if (this.merger.mergeDelta(delta, sender, isRumor || isConfirmedRumor)) isIncomplete = true
    }
    return isIncomplete || (!isRumor && this.peers.size - sizeBefore >= manyNewPeers)
  }

  /** The peers whose rumor leaves a gap, because an earlier rumor was lost. `GapRequests` limits how often a peer is returned. */
  takeGaps({ deltas }: RumorMessage): Replica[] {
    const { now, roundTrips } = this.context
    const gaps: Replica[] = []
    for (const { name, generation, fromVersion } of deltas) {
      const replica = this.peers.get(name)
      if (replica?.generation !== generation || replica.resync !== undefined) continue
      if (replica.maxVersion >= fromVersion) this.#gaps.filled(name)
      else if (this.#gaps.request(name, replica.maxVersion, now.monotonicMs, roundTrips.timeoutMs)) gaps.push(replica)
    }
    return gaps
  }
}
