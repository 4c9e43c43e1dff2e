import type { Address } from '../lib/address.js'
import type { DigestRow, PeerName } from '../protocol/message.js'
import type { Context } from '../step.js'
import { outdatedRounds } from './tuning.js'

/**
 * Whether this node asks other nodes for the peers that its digest does not list.
 *
 * It does not while they still gossip peers that it has forgotten. They would send the same peers with their state in each exchange, and
 * this node would ignore them.
 */
export class DiscoveryPolicy {
  /** Until then all nodes may gossip a peer that this node had to forget early. */
  #evictedUntilMs = -Infinity
  /** Nodes that gossip peers which should be forgotten by now, and until when they are expected to do so. */
  readonly #outdatedUntilMs = new Map<PeerName, number>()

  /** @param isAt Whether a peer has an address. */
  constructor(
    private readonly context: Context,
    private readonly isAt: (name: PeerName, address: Address) => boolean,
  ) {}

  /** Whether this node asks other nodes in general. */
  get asksMostPeers(): boolean {
    return this.context.now.monotonicMs >= this.#evictedUntilMs
  }

  /** Whether this node asks the one at an address. */
  asksPeerAt(address: Address): boolean {
    const { monotonicMs } = this.context.now
    for (const [name, untilMs] of this.#outdatedUntilMs) {
      if (monotonicMs >= untilMs) this.#outdatedUntilMs.delete(name)
      else if (this.isAt(name, address)) return false
    }
    return this.asksMostPeers
  }

  /** This node forgot a peer before its time, to get capacity. `goneSinceMs`: when the peer failed or left. */
  evicted(goneSinceMs: number): void {
    this.#evictedUntilMs = Math.max(this.#evictedUntilMs, goneSinceMs + this.context.settings.failedGraceMs / 2)
  }

  /** A node gossiped a peer that this node has forgotten. It was suspended, or has a longer `failedGraceMs`. */
  heardForgotten({ status, ageMs }: Pick<DigestRow, 'status' | 'ageMs'>, sender: PeerName): void {
    const { now, settings } = this.context
    const { failedGraceMs, roundIntervalMs } = settings
    const restMs = failedGraceMs / 2 - ageMs
    const forMs = status === 'alive' || restMs <= 0 ? outdatedRounds * roundIntervalMs : restMs
    const untilMs = Math.max(now.monotonicMs + forMs, this.#outdatedUntilMs.get(sender) ?? -Infinity)
    this.#outdatedUntilMs.set(sender, untilMs)
  }

  /** A peer was removed. */
  forget(name: PeerName): void {
    this.#outdatedUntilMs.delete(name)
  }
}
