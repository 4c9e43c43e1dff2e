import { BoundedMap } from '../lib/bounded-map.js'
import type { Delta, PeerName } from '../protocol/message.js'
import type { Channel, Context } from '../step.js'
import { Admission } from './admission.js'
import type { PeerTable } from './peer-table.js'
import { maxRequested } from './tuning.js'

/**
 * Hearsay is a delta about an unknown third peer in a message that this node did not ask for.
 *
 * Hearsay adds no peer, because anybody can send it under any name. The node requests the peer at the sender's address instead, and
 * believes the reply. So a chain of such replies leads from each live peer to a node that has heard from that peer directly.
 */
export class Hearsay {
  readonly #admission: Admission
  readonly #requests = new BoundedMap<PeerName, { readonly sentMs: number; readonly isRumor: boolean }>(maxRequested)

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {
    this.#admission = new Admission(context, peers)
  }

  /** A certificate already proves who the sender is, and a request would cost a TLS handshake. */
  isHearsay({ name }: Delta, sender: PeerName, channel: Channel): boolean {
    return name !== sender && channel.names === undefined && this.peers.stateOf(name) === undefined
  }

  /** Returns whether to request the peer now. Several nodes send the same rumor, and one reply is enough. */
  request(delta: Delta, sender: PeerName, isRumor: boolean): boolean {
    const { now, roundTrips } = this.context
    const sentMs = this.#requests.get(delta.name)?.sentMs ?? -Infinity
    if (now.monotonicMs - sentMs < roundTrips.timeoutMs) return false
    if (!this.#admission.acceptDelta(delta, undefined, sender)) return false
    this.#requests.set(delta.name, { sentMs: now.monotonicMs, isRumor })
    return true
  }

  /** A credible delta about a peer arrived. Returns whether it confirms a rumor, which this node then passes on. */
  confirm(name: PeerName): boolean {
    const request = this.#requests.get(name)
    this.#requests.delete(name)
    return request?.isRumor === true
  }
}
