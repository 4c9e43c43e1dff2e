import { isFromFarFuture } from '../generation.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { Delta, DigestRow, PeerName } from '../protocol/message.js'
import type { Replica } from '../state/replica.js'
import type { Channel, Context } from '../step.js'
import { maxRequested } from '../tuning.js'
import { graceMs } from './forgotten-peers.js'
import type { PeerTable } from './peer-table.js'

/** Decides which generations and peers this node accepts from other nodes. */
export class Admission {
  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {}

  /**
   * Returns whether to ignore a peer because its grace time has ended. The sender then has a longer grace, and this node
   * notes that it gossips forgotten peers. The goodbye of a known peer counts at any age, and an observer shows all that
   * its source keeps.
   */
  skipLongGone(
    peer: Pick<DigestRow, 'generation' | 'status' | 'ageMs'>,
    known: Replica | undefined,
    sender: PeerName,
  ): boolean {
    const { settings } = this.context
    if (settings.isObserver || peer.status === 'alive' || peer.ageMs < graceMs(settings, peer.status)) return false
    if (peer.status === 'left' && peer.generation === known?.generation) return false
    if (known === undefined) this.peers.heardForgotten(peer, sender)
    return true
  }

  /** Returns whether to request the state of the peer in a digest row. `Comparison` requests the peers that both nodes gossip. */
  acceptRow(row: DigestRow, known: Replica | undefined, sender: PeerName): boolean {
    const { peers } = this
    if (known === undefined) return this.#acceptGeneration(row) && this.#acceptNewPeer(row, sender)
    return row.generation > known.generation && !peers.isGossiped(known) && this.#acceptGeneration(row)
  }

  /** Returns whether to apply a delta: it is about the known generation, a later one, or a new peer. */
  acceptDelta(delta: Delta, known: Replica | undefined, sender: PeerName): boolean {
    if (this.skipLongGone(delta, known, sender)) return false
    if (known?.generation === delta.generation) return true
    if (!this.#acceptGeneration(delta)) return false
    return known === undefined ? this.#acceptNewPeer(delta, sender) : delta.generation > known.generation
  }

  #acceptGeneration({ name, generation }: Pick<DigestRow, 'name' | 'generation'>): boolean {
    const { now, report } = this.context
    if (!isFromFarFuture(generation, now.wallMs)) return true
    const message = `${name} claims to have started more than 100 years from now, and is ignored: correct its clock and restart it`
    report({ kind: 'far-future-generation', message, peer: name })
    return false
  }

  /** Returns whether to add an unknown peer. A live one may replace one that failed or left. */
  #acceptNewPeer(peer: Omit<DigestRow, 'maxVersion' | 'gcVersion'>, sender: PeerName): boolean {
    const { context, peers } = this
    if (peers.isForgotten(peer)) {
      peers.heardForgotten(peer, sender)
      return false
    }
    if (peer.status === 'alive' ? !peers.isFull : !peers.isTaken) return true
    const { maxPeers } = context.settings
    const message = `more than maxPeers = ${maxPeers} peers: ${peer.name} is not taken in; raise it, or find out who invents peers`
    context.report({ kind: 'too-many-peers', message, peer: peer.name })
    return false
  }
}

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
