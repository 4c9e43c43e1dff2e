import type { PeerTable } from '../membership/peer-table.js'
import type { PeerName } from '../messages/message.js'
import { pickIndexes, randomBelow } from '../lib/random.js'
import type { Replica } from '../state/replica.js'
import type { Settings } from '../settings.js'
import type { Context } from '../step.js'

/**
 * How many pushes in a row go to different peers. In a cluster of n nodes about n * e^(-targets) nodes are a target of nobody:
 * with the default fan-out of 3 (12 targets) fewer than one in 100,000.
 */
const pushesWithoutRepetition = 4

/** The fan-out of suspicions and refutations where `newsFanout` is 0: the failure detector relies on them. */
const minFanout = 3

/** How many live peers get each push. */
export const fanoutOf = ({ newsFanout }: Pick<Settings, 'newsFanout'>): number =>
  newsFanout === 0 ? minFanout : newsFanout

/** After this many rounds another peer replaces one target. */
const roundsToSwap = 8

/**
 * The gossip targets: the live peers to which this node pushes rumors, in turn.
 *
 * The node picks them at random and keeps them, so that it can reuse connections. With new targets for each push, a
 * busy node would dial the whole cluster.
 */
export class GossipTargets {
  /** In the order of their turns. */
  #names: PeerName[] = []
  #swappedMs: number

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {
    this.#swappedMs = context.now.monotonicMs
  }

  /** The targets of the next push. */
  next(): Replica[] {
    const { peers, context } = this
    const { now, settings } = context
    this.#names = this.#names.filter((name) => peers.get(name)?.status === 'alive')
    if (now.monotonicMs - this.#swappedMs >= roundsToSwap * settings.roundIntervalMs) {
      this.#swappedMs = now.monotonicMs
      if (this.#names.length === this.#places) this.#names.shift()
    }
    const firstNew = peers.live.acceptNew()
    this.#fill(firstNew)
    this.#considerNew(firstNew)
    const next = this.#names.splice(0, fanoutOf(settings))
    this.#names.push(...next)
    return next.map((name) => peers.get(name) as Replica)
  }

  get #places(): number {
    return pushesWithoutRepetition * fanoutOf(this.context.settings)
  }

  /** Gives free places to random peers among those that were already considered: the first `known` of the live ones. */
  #fill(known: number): void {
    const { live } = this.peers
    const missing = Math.min(this.#places, known) - this.#names.length
    if (missing <= 0) return
    const candidates = pickIndexes(this.context.random, known, this.#names.length + missing)
    const names = candidates.map((place) => live.at(place).name).filter((name) => !this.#names.includes(name))
    this.#names.push(...names.slice(0, missing))
  }

  /** Gives each new peer the same chance as all others (reservoir sampling, Vitter 1985, algorithm R). */
  #considerNew(firstNew: number): void {
    const { random } = this.context
    const { live } = this.peers
    for (let place = firstNew; place < live.size; place++) {
      const { name } = live.at(place)
      if (this.#names.includes(name)) continue // it failed and recovered between two pushes
      if (this.#names.length < this.#places) {
        // at a random turn: most nodes met the same peers first, and would all push to those last
        this.#names.splice(randomBelow(random, this.#names.length + 1), 0, name)
        continue
      }
      const index = randomBelow(random, place + 1)
      if (index < this.#places) this.#names[index] = name
    }
  }
}
