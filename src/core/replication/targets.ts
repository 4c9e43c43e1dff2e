import { randomBelow } from '../lib/random.js'
import type { State } from '../state/node-state.js'
import { PeerSample } from '../state/peers/peer-sample.js'
import type { Replica } from '../state/peers/replica.js'
import type { Settings } from '../state/settings.js'
import { maxDirectPeers, pushesWithoutRepetition } from '../state/tuning.js'

/** The fan-out of suspicions and refutations where `rumorFanout` is 0: the failure detector relies on them. */
const minFanout = 3

/** How many live peers get each push. */
const fanoutOf = ({ rumorFanout }: Pick<Settings, 'rumorFanout'>): number =>
  rumorFanout === 0 ? minFanout : rumorFanout

/** Whether the cluster is so small that each writer pushes to all of its peers. */
export const reachesAllPeers = ({ peers }: State<'peers'>): boolean => peers.live.size <= maxDirectPeers

/** The targets of this node's writes: all peers of a small cluster, and otherwise `rumorFanout` that rarely change. */
export const directTargets = (state: State<'peers' | 'pushTargets'>): Replica[] => {
  const { peers, pushTargets, settings } = state
  if (settings.rumorFanout === 0) return []
  if (reachesAllPeers(state)) return [...peers.live]
  pushTargets.removeGone()
  pushTargets.fill(settings.rumorFanout)
  return pushTargets.members
}

/** After this many rounds another peer replaces one target. */
const roundsToSwap = 8

/**
 * The live peers to which this node pushes rumors, in turn.
 *
 * The node picks them at random and keeps them, so that it can reuse connections. With new targets for each push, a
 * busy node would dial the whole cluster.
 */
export class RumorTargets {
  readonly #sample: PeerSample
  #swappedMs: number

  constructor(private readonly state: State<'peers'>) {
    this.#sample = new PeerSample(state.random, state.peers)
    this.#swappedMs = state.now.monotonicMs
  }

  /** The targets of the next rumor. */
  next(): Replica[] {
    this.#refresh()
    return this.#sample.take(fanoutOf(this.state.settings))
  }

  #refresh(): void {
    const { peers, now, settings } = this.state
    this.#sample.removeGone()
    if (now.monotonicMs - this.#swappedMs >= roundsToSwap * settings.roundIntervalMs) {
      this.#swappedMs = now.monotonicMs
      if (this.#sample.size === this.#places) this.#sample.removeNext()
    }
    const firstNew = peers.live.acceptNew()
    this.#sample.fill(this.#places, firstNew)
    this.#considerNew(firstNew)
  }

  get #places(): number {
    return pushesWithoutRepetition * fanoutOf(this.state.settings)
  }

  /** Gives each new peer the same chance as all others (reservoir sampling, Vitter 1985, algorithm R). */
  #considerNew(firstNew: number): void {
    const { random } = this.state
    const { live } = this.state.peers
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
