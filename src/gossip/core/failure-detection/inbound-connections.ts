import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import type { PeerName } from '../state/messages/message.js'
import { type Incoming, keptOrigin, type Origin } from '../state/routing.js'

/** The most peers whose inbound connections are remembered for suspects and for call backs. Only a few dial each node regularly. */
const maxOrigins = 16
/** A peer has one connection that lasts, and for a moment a few that serve one exchange each. */
const maxOriginsPerPeer = 4

/**
 * The connections that peers have opened to this node. Behind a firewall or a dead proxy, they are the only way to reach a peer.
 *
 * The latest one is not enough: an exchange with a seed has a connection of its own, which ends with the reply.
 */
export class InboundConnections {
  readonly #byPeer = new BoundedMap<PeerName, readonly Origin[]>(maxOrigins)

  /** Remembers the connection of a digest or a rumor. Peers that send only rumors are left out, or they would displace the others. */
  note({ message: { type, sender }, origin }: Incoming): void {
    const isPartner = type === 'digest' || (type === 'rumor' && this.#byPeer.has(sender.name))
    if (!isPartner) return
    // The function tells connections apart. Their addresses may be equal.
    const others = this.from(sender.name).filter(({ reply }) => reply !== origin.reply)
    this.#byPeer.set(sender.name, [...others, keptOrigin(origin)].slice(-maxOriginsPerPeer))
  }

  /** The connections of a peer that have not ended. */
  from(name: PeerName): Origin[] {
    return (this.#byPeer.get(name) ?? []).filter(({ isOpen }) => isOpen?.() ?? true)
  }
}
