import { Backoff } from '../../lib/pacing.js'
import type { PeerName } from '../messages/message.js'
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

  /** Declines a peer whose state did not fit. A delta that arrives during the backoff does not extend it. */
  decline(name: PeerName, nowMs: number): void {
    const { roundIntervalMs } = this
    const backoff = this.#declined.get(name) ?? new Backoff(roundIntervalMs, maxDeclinedRounds * roundIntervalMs)
    this.#declined.set(name, backoff)
    if (!backoff.isActive(nowMs)) backoff.failed(nowMs)
  }

  /** Ends the backoff of a peer whose state now fits, or that was removed. */
  accept(name: PeerName): void {
    this.#declined.delete(name)
  }

  /** Whether the last delta of a peer did not fit. */
  has(name: PeerName): boolean {
    return this.#declined.has(name)
  }

  /** Whether the backoff of a peer is running. */
  isDeclined(name: PeerName, nowMs: number): boolean {
    return this.#declined.get(name)?.isActive(nowMs) === true
  }

  declinedPeers(nowMs: number): readonly PeerName[] {
    return [...this.#declined].filter(([, backoff]) => backoff.isActive(nowMs)).map(([name]) => name)
  }
}
