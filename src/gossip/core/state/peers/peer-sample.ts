import { randomBelow } from '../../../../lib/pure/random.js'
import type { PeerName } from '../messages/message.js'
import type { State } from '../node-state.js'
import type { Replica } from './replica.js'

/**
 * A random sample of the live peers that changes little, so that a node sends to the same peers over the same connections.
 *
 * It consists of the first peers of a random order. A new peer takes a random place in that order, so it has the same chance as all others.
 */
export class PeerSample {
  #order: PeerName[] = []
  #updatedMs = -Infinity

  constructor(
    private readonly state: State<'peers'>,
    readonly size: number,
  ) {}

  /** The next `count` peers. Their next turn comes after that of the other members. */
  take(count: number): Replica[] {
    const { peers } = this.state
    if (peers.regroupedMs >= this.#updatedMs) this.#update()
    const members = this.#order.slice(0, this.size).flatMap((name) => peers.get(name) ?? [])
    const next = members.slice(0, count)
    this.#order.splice(this.size - next.length, 0, ...this.#order.splice(0, next.length))
    return next
  }

  /** Replaces a member by the peer that has waited longest for a place. By default it is the member whose turn it is. */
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
