import { randomBelow } from '../../../../lib/pure/random.js'
import type { PeerName } from '../messages/message.js'
import type { State } from '../node-state.js'
import type { Replica } from './replica.js'

/**
 * A slowly changing random sample of live peers, which lets us reuse connections.
 *
 * The sample is the front of a shuffled list. New peers are inserted at random positions, so every peer has the same
 * chance of being included.
 */
export class PeerSample {
  #order: PeerName[] = []
  #updatedMs = -Infinity

  constructor(
    private readonly state: State<'peers'>,
    readonly size: number,
  ) {}

  /** Returns the next `count` peers in the sample, round-robin. */
  take(count: number): Replica[] {
    const { peers } = this.state
    if (peers.regroupedMs >= this.#updatedMs) this.#update()
    const members = this.#order.slice(0, this.size).flatMap((name) => peers.get(name) ?? [])
    const next = members.slice(0, count)
    this.#order.splice(this.size - next.length, 0, ...this.#order.splice(0, next.length))
    return next
  }

  /** Swaps a sampled peer, by default the one due next, for the first peer waiting outside the sample. */
  replace(name = this.#order[0]): void {
    const index = this.#order.slice(0, this.size).findIndex((member) => member === name)
    if (index >= 0) this.#order.push(...this.#order.splice(index, 1))
  }

  #update(): void {
    const { peers, random, now } = this.state
    const order = this.#order.filter((name) => peers.get(name)?.status === 'alive')
    const known = new Set(order)
    for (const { name } of peers.live)
      if (!known.has(name)) order.splice(randomBelow(random, order.length + 1), 0, name)
    this.#order = order
    this.#updatedMs = now.monotonicMs
  }
}
