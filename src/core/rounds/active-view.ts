import { pickOne } from '../lib/random.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { PeerSample } from '../state/peers/peer-sample.js'
import type { Replica } from '../state/peers/replica.js'
import { contactsPerReplacement, newPeerRounds, roundsUntilRest } from '../state/tuning.js'

/**
 * The active view: the few live peers with which this node gossips in turn (HyParView, Leitão et al. 2007).
 *
 * A contact every few rounds reuses its connection, where a random peer in each round would need a new one. Now and then a random peer
 * replaces a member, so that in the long run all nodes gossip with each other. In contrast to HyParView, each node chooses for itself
 * and the relation need not be mutual.
 */
export class ActiveView {
  readonly #sample: PeerSample
  readonly #roundRobin: RoundRobin
  /** How many peers were alive in the last round. */
  #liveBefore = 0

  constructor(private readonly state: State<'own' | 'peers'>) {
    this.#sample = new PeerSample(state.random, state.peers)
    this.#roundRobin = new RoundRobin(state)
  }

  /** The peers to contact in this round. */
  nextContacts(): Replica[] {
    const { random, settings } = this.state
    const { live } = this.state.peers
    // when the cluster grows, new peers get the same chance as the first ones
    const keptShare = this.#liveBefore / live.size
    this.#liveBefore = live.size
    if (this.#isSmallCluster && this.#isAtRest) {
      const due = this.#roundRobin.next()
      return due === undefined ? [] : [due]
    }
    this.#roundRobin.reset()
    if (settings.partners === 0 || this.#isSmallCluster) return live.pick(random, settings.fanout)
    this.#sample.removeGone(() => keptShare >= 1 || random() < keptShare)
    return Array.from({ length: settings.fanout }, () => this.#next())
  }

  /**
   * A peer started an exchange with this node. If it is new here, it joins the active view: until some node contacts it, it learns
   * only half as fast.
   */
  contactedBy(name: PeerName): void {
    this.#roundRobin.contactedBy(name)
    const { now, settings } = this.state
    const replica = this.state.peers.get(name)
    if (replica?.status !== 'alive' || settings.partners === 0 || this.#isSmallCluster) return
    const isNew = now.monotonicMs - replica.statusSinceMs <= newPeerRounds * settings.roundIntervalMs
    if (!isNew || this.#sample.has(name)) return
    if (this.#sample.size >= this.#maxSize) this.#sample.removeNext()
    this.#sample.add(name)
  }

  /** Removes a peer that did not answer. */
  remove(name: PeerName): void {
    this.#sample.remove(name)
  }

  /**
   * A small cluster uses no view. A view would hold nearly all peers, so a peer that did not answer and was removed would
   * soon be contacted again.
   */
  get #isSmallCluster(): boolean {
    return this.state.peers.live.size <= 2 * this.#maxSize
  }

  /** Whether no value and no status has changed lately. The collection of tombstones does not count, because it is not urgent. */
  get #isAtRest(): boolean {
    const { now, own, peers, settings } = this.state
    const changedMs = Math.max(own.writtenMs, peers.regroupedMs, ...[...peers.live].map((peer) => peer.changedMs))
    return now.monotonicMs - changedMs > roundsUntilRest * settings.roundIntervalMs
  }

  get #maxSize(): number {
    const { partners, fanout } = this.state.settings
    return Math.max(partners, fanout)
  }

  #next(): Replica {
    const isFull = this.#sample.size >= this.#maxSize
    if (isFull && this.state.random() >= 1 / contactsPerReplacement) return this.#sample.take(1)[0] as Replica
    const outsider = this.#randomOutsider()
    if (isFull) this.#sample.removeNext()
    this.#sample.add(outsider.name)
    return outsider
  }

  #randomOutsider(): Replica {
    const candidates = this.state.peers.live.pick(this.state.random, this.#sample.size + 1)
    return candidates.find(({ name }) => !this.#sample.has(name)) as Replica
  }
}

/**
 * Round-robin contacts (SWIM, section 4.3) for a small cluster at rest.
 *
 * With n peers, each peer is due n rounds after the last exchange with it. An exchange that the peer started counts too, because it
 * informs both sides. So a node skips about half of its rounds. A dead peer starts no exchanges, so the cluster still probes it once
 * per round.
 */
class RoundRobin {
  /** When the last exchange with each peer began. */
  readonly #exchangedMs = new Map<PeerName, number>()

  constructor(private readonly state: State<'peers'>) {}

  /** The peer that has been due for the longest time, if any is due. */
  next(): Replica | undefined {
    const { now, settings, random } = this.state
    const live = [...this.state.peers.live]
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
    if (this.#exchangedMs.has(name)) this.#exchangedMs.set(name, this.state.now.monotonicMs)
  }

  /** The cluster is no longer at rest. */
  reset(): void {
    this.#exchangedMs.clear()
  }
}
