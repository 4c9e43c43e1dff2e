import type { Environment } from '../environment.js'
import type { DigestRow, PeerName } from '../messages/message.js'
import { outdatedRounds } from '../tuning.js'
import { goneGossipMs } from './forgotten-peers.js'

/**
 * Whether this node asks other nodes for the peers that its digest does not list.
 *
 * It does not while they still gossip peers that it has forgotten. They would send the same peers with their state in each exchange, and
 * this node would ignore them.
 */
export class DiscoveryPolicy {
  /** Until this time, any node may still gossip a peer that this node evicted. */
  #evictedUntilMs = -Infinity
  /** Nodes that gossip peers which should be forgotten by now, and until when they are expected to do so. */
  readonly #outdatedUntilMs = new Map<PeerName, number>()

  constructor(private readonly environment: Environment) {}

  /** Whether this node asks that peer, or else a seed, for unknown peers. */
  asks(peer: PeerName | undefined): boolean {
    const outdatedUntilMs = peer === undefined ? undefined : this.#outdatedUntilMs.get(peer)
    return this.environment.now.monotonicMs >= Math.max(this.#evictedUntilMs, outdatedUntilMs ?? -Infinity)
  }

  /** Records that this node forgot a peer early to free capacity. `goneSinceMs` is when the peer failed or left. */
  evicted(goneSinceMs: number): void {
    this.#evictedUntilMs = Math.max(this.#evictedUntilMs, goneSinceMs + goneGossipMs(this.environment.settings))
  }

  /** A node gossiped a peer that this node has forgotten. It was suspended, or has a longer `failedGraceMs`. */
  heardForgotten({ status, ageMs }: Pick<DigestRow, 'status' | 'ageMs'>, sender: PeerName): void {
    const { now, settings } = this.environment
    const restMs = goneGossipMs(settings) - ageMs
    const forMs = status === 'alive' || restMs <= 0 ? outdatedRounds * settings.roundIntervalMs : restMs
    const untilMs = Math.max(now.monotonicMs + forMs, this.#outdatedUntilMs.get(sender) ?? -Infinity)
    this.#outdatedUntilMs.set(sender, untilMs)
  }

  /** A peer was removed. */
  forget(name: PeerName): void {
    this.#outdatedUntilMs.delete(name)
  }
}
