import { pickSome } from '../lib/random.js'
import type { PeerTable } from '../membership/peer-table.js'
import { type Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import { type IntervalEstimate, silenceReaching } from '../evidence/phi.js'
import { maxScanned, maxSilentProbes } from './tuning.js'

/**
 * Finds live peers that are silent for longer than usual: phi of their silence is above `probePhi`. Together all nodes probe each of
 * them about `probers` times per heartbeat, so a peer that nobody contacts is noticed as well.
 */
export class SilentPeers {
  readonly #suspiciousSilence: (intervals: IntervalEstimate) => number
  /** The place among the live peers where the next scan starts. */
  #place = 0

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {
    this.#suspiciousSilence = silenceReaching(context.settings.probePhi, context.settings.phi)
  }

  /** The peers to probe now. Scans a part of a large cluster only: the other nodes scan the rest. */
  next(): Replica[] {
    const { random, settings } = this.context
    const { live } = this.peers
    const scanned = Math.min(live.size, maxScanned)
    const silent: Replica[] = []
    for (let i = 0; i < scanned; i++) {
      this.#place = (this.#place + 1) % live.size
      const replica = live.at(this.#place)
      if (this.#isSilent(replica)) silent.push(replica)
    }
    // Silent peers may be behind a partition, so only the others share the work with this node.
    const share = settings.probers / (scanned - silent.length + 1)
    const chosen = silent.filter(({ suspicion }) => random() < share && suspicion === undefined)
    return chosen.length <= maxSilentProbes ? chosen : pickSome(random, chosen, maxSilentProbes)
  }

  #isSilent({ lastArrivalMs, slot }: Replica): boolean {
    const { monotonicMs } = this.context.now
    return (
      monotonicMs - lastArrivalMs > this.#suspiciousSilence(this.peers.store.intervals.expectedUntil(slot, monotonicMs))
    )
  }
}
