import { pickSome } from '../lib/random.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { PeerSample } from '../state/peers/peer-sample.js'
import type { Replica } from '../state/peers/replica.js'
import { contactsPerReplacement, roundsUntilRest } from '../state/tuning.js'

/**
 * The active view: the few live peers with which this node gossips in turn (HyParView, Leitão et al. 2007).
 *
 * A contact every few rounds reuses its connection, where a random peer in each round would need a new one. Now and then another peer
 * replaces a partner, so that in the long run all nodes gossip with each other. In contrast to HyParView, each node chooses for itself
 * and the relation need not be mutual.
 */
export class ActiveView {
  readonly partners: PeerSample
  /** When the last exchange with each peer began, while a small cluster is at rest. */
  readonly #exchangedMs = new Map<PeerName, number>()

  constructor(private readonly state: State<'own' | 'peers'>) {
    this.partners = new PeerSample(state, state.peers, Math.max(state.settings.partners, state.settings.fanout))
  }

  /** The peers to contact in this round. */
  nextContacts(): Replica[] {
    const { peers, random, settings } = this.state
    // A view would hold nearly all peers of a small cluster, so a partner that was replaced would soon return.
    const isSmall = peers.live.size <= 2 * this.partners.size
    if (isSmall && this.#isAtRest) return this.#roundRobin()
    this.#exchangedMs.clear()
    if (isSmall || settings.partners === 0) return peers.live.pick(random, settings.fanout)
    if (random() < settings.fanout / contactsPerReplacement) this.partners.replace()
    return this.partners.take(settings.fanout)
  }

  /** A peer started an exchange. This node still contacts each peer once, because only the node that dials sees a connection close. */
  contactedBy(name: PeerName): void {
    if (this.#exchangedMs.has(name)) this.#exchangedMs.set(name, this.state.now.monotonicMs)
  }

  /** Whether no value and no status has changed lately. The collection of tombstones does not count, because it is not urgent. */
  get #isAtRest(): boolean {
    const { now, own, peers, settings } = this.state
    const changedMs = Math.max(own.writtenMs, peers.regroupedMs, ...[...peers.live].map((peer) => peer.changedMs))
    return now.monotonicMs - changedMs > roundsUntilRest * settings.roundIntervalMs
  }

  /**
   * The peer that has been due for the longest time, if any is due (SWIM, section 4.3).
   *
   * With n peers, each peer is due n rounds after the last exchange with it. An exchange that the peer started counts too, because it
   * informs both sides. So a node skips about half of its rounds. A dead peer starts no exchanges, so the cluster still probes it once
   * per round.
   */
  #roundRobin(): Replica[] {
    const { peers, now, settings, random } = this.state
    const live = [...peers.live]
    const lastMs = ({ name }: Replica): number => this.#exchangedMs.get(name) ?? -Infinity
    const oldestMs = Math.min(...live.map(lastMs))
    if (Math.round((now.monotonicMs - oldestMs) / settings.roundIntervalMs) < live.length) return []
    const oldest = live.filter((peer) => lastMs(peer) === oldestMs)
    const due = pickSome(random, oldest, 1)
    for (const { name } of due) this.#exchangedMs.set(name, now.monotonicMs)
    return due
  }
}
