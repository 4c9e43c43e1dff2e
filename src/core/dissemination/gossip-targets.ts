import type { PeerTable } from '../membership/peer-table.js'
import { PeerSample } from '../membership/peer-sample.js'
import { silencePhi } from '../membership/phi-of-peer.js'
import { randomBelow } from '../lib/random.js'
import type { PeerName } from '../protocol/message.js'
import type { Replica } from '../state/replica.js'
import type { Settings } from '../settings.js'
import type { Context } from '../step.js'
import { pushesWithoutRepetition } from '../tuning.js'

/** The fan-out of suspicions and refutations where `rumorFanout` is 0: the failure detector relies on them. */
const minFanout = 3

/** How many live peers get each push. */
export const fanoutOf = ({ rumorFanout }: Pick<Settings, 'rumorFanout'>): number =>
  rumorFanout === 0 ? minFanout : rumorFanout

/** After this many rounds another peer replaces one target. */
const roundsToSwap = 8

/**
 * The gossip targets: the live peers to which this node pushes rumors, in turn.
 *
 * The node picks them at random and keeps them, so that it can reuse connections. With new targets for each push, a
 * busy node would dial the whole cluster.
 */
export class GossipTargets {
  readonly #sample: PeerSample
  #direct: readonly PeerName[] = []
  #swappedMs: number

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {
    this.#sample = new PeerSample(context, peers)
    this.#swappedMs = context.now.monotonicMs
  }

  /** Whether all live peers are targets. */
  get areAllPeers(): boolean {
    return this.peers.live.size <= this.#places
  }

  /** After how many pushes it is a target's turn again. */
  get pushesPerTurn(): number {
    return Math.min(pushesWithoutRepetition, Math.ceil(this.peers.live.size / fanoutOf(this.context.settings)))
  }

  /** The targets of the next rumor. */
  next(): Replica[] {
    this.#refresh()
    return this.#sample.take(fanoutOf(this.context.settings))
  }

  /** The targets of this node's own writes: all peers of a small cluster, and otherwise `rumorFanout` that rarely change. */
  direct(): Replica[] {
    const { rumorFanout } = this.context.settings
    if (rumorFanout === 0) return []
    if (this.areAllPeers) return [...this.peers.live]
    this.#refresh()
    const kept = this.#direct.filter((name) => this.#sample.has(name))
    const others = this.#sample.members.map(({ name }) => name).filter((name) => !kept.includes(name))
    this.#direct = [...kept, ...others].slice(0, rumorFanout)
    return this.#direct.map((name) => this.peers.get(name) as Replica)
  }

  #refresh(): void {
    const { peers, context } = this
    const { now, settings } = context
    this.#sample.removeGone()
    this.#removeSilentMajority()
    if (now.monotonicMs - this.#swappedMs >= roundsToSwap * settings.roundIntervalMs) {
      this.#swappedMs = now.monotonicMs
      if (this.#sample.size === this.#places) this.#sample.removeNext()
    }
    const firstNew = peers.live.acceptNew()
    this.#sample.fill(this.#places, firstNew)
    this.#considerNew(firstNew)
  }

  get #places(): number {
    return pushesWithoutRepetition * fanoutOf(this.context.settings)
  }

  /** On the small side of a partition most targets are out of reach, and rumors would die out. */
  #removeSilentMajority(): void {
    const { context } = this
    if (this.areAllPeers) return // no other peers could replace the targets
    const silent = this.#sample.members.filter((target) => silencePhi(context, target) > context.settings.probePhi)
    if (silent.length > this.#places / 2) for (const { name } of silent) this.#sample.remove(name)
  }

  /** Gives each new peer the same chance as all others (reservoir sampling, Vitter 1985, algorithm R). */
  #considerNew(firstNew: number): void {
    const { random } = this.context
    const { live } = this.peers
    for (let place = firstNew; place < live.size; place++) {
      const { name } = live.at(place)
      if (this.#sample.has(name)) continue // the peer failed and recovered between two pushes
      if (this.#sample.size < this.#places) {
        // Insert at a random position. Most nodes met the same peers first, and would otherwise all push to them in the same order.
        this.#sample.add(name, randomBelow(random, this.#sample.size + 1))
        continue
      }
      const index = randomBelow(random, place + 1)
      if (index < this.#places) this.#sample.replaceAt(index, name)
    }
  }
}
