import { pickOne } from '../lib/random.js'
import type { PeerName } from '../protocol/message.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import type { PeerTable } from './peer-table.js'

/**
 * Round-robin contacts (SWIM, section 4.3) for a small cluster at rest.
 *
 * With n peers, each peer is due n rounds after the last exchange with it. An exchange that the peer started counts too, because it
 * informs both sides. So a node skips about half of its rounds. A dead peer starts no exchanges, so the cluster still probes it once
 * per round.
 */
export class RoundRobin {
  /** When the last exchange with each peer began. */
  readonly #exchangedMs = new Map<PeerName, number>()

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {}

  /** The peer that has been due for the longest time, if any is due. */
  next(): Replica | undefined {
    const { now, settings, random } = this.context
    const live = [...this.peers.live]
    const lastMs = ({ name }: Replica): number => this.#exchangedMs.get(name) ?? -Infinity
    const oldestMs = Math.min(...live.map(lastMs))
    if (Math.round((now.monotonicMs - oldestMs) / settings.roundIntervalMs) < live.length) return undefined
    const oldest = live.filter((peer) => lastMs(peer) === oldestMs)
    const peer = pickOne(random, oldest)
    if (peer !== undefined) this.#exchangedMs.set(peer.name, now.monotonicMs)
    return peer
  }

  /** A peer started an exchange. This node still contacts each peer once, because only the node that dials sees a connection close. */
  contactedBy(name: PeerName): void {
    if (this.#exchangedMs.has(name)) this.#exchangedMs.set(name, this.context.now.monotonicMs)
  }

  /** The cluster is no longer at rest. */
  reset(): void {
    this.#exchangedMs.clear()
  }
}
