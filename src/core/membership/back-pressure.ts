import { Backoff } from '../lib/pacing.js'
import type { PeerName } from '../protocol/message.js'
import { maxDeclinedRounds } from '../tuning.js'

/**
 * Back-pressure: the peers for whose state this node has no capacity (`maxStateBytes`, `maxKeysPerPeer`).
 *
 * Digests name these peers, so that other nodes do not send the same deltas again in each exchange. After a while the node leaves a peer
 * out of the list, to see whether its state fits now. TCP probes a closed window in the same way (RFC 9293, section 3.8.6.1).
 */
export class BackPressure {
  readonly #declined = new Map<PeerName, Backoff>()

  constructor(private readonly roundIntervalMs: number) {}

  /** The state of a peer did not fit. What arrives during the backoff, such as a rumor, is no new attempt. */
  decline(name: PeerName, nowMs: number): void {
    const { roundIntervalMs } = this
    const backoff = this.#declined.get(name) ?? new Backoff(roundIntervalMs, maxDeclinedRounds * roundIntervalMs)
    this.#declined.set(name, backoff)
    if (!backoff.isActive(nowMs)) backoff.failed(nowMs)
  }

  /** The state of a peer fitted, or the peer was removed. */
  accept(name: PeerName): void {
    this.#declined.delete(name)
  }

  declinedPeers(nowMs: number): readonly PeerName[] {
    return [...this.#declined].filter(([, backoff]) => backoff.isActive(nowMs)).map(([name]) => name)
  }
}
