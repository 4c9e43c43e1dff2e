import { pickIndexes, type Random } from '../lib/random.js'
import type { PeerStore } from '../state/peer-store.js'
import { Replica } from '../state/replica.js'
import type { SlotGroup } from '../state/peer-records.js'

/** The peers with one status. */
export class PeerGroup {
  constructor(
    private readonly store: PeerStore,
    private readonly slots: SlotGroup,
  ) {}

  get size(): number {
    return this.slots.size
  }

  /** The peer at a place below `size`. Valid until the next change. */
  at(place: number): Replica {
    return new Replica(this.store, this.slots.at(place))
  }

  *[Symbol.iterator](): IterableIterator<Replica> {
    for (let place = 0; place < this.size; place++) yield this.at(place)
  }

  /** Up to `count` different random peers. */
  pick(random: Random, count: number): Replica[] {
    return pickIndexes(random, this.size, count).map((place) => this.at(place))
  }

  /** Returns the place of the first peer that was added since the last call. All after it are new as well. Only for one caller. */
  acceptNew(): number {
    return this.slots.acceptNew()
  }

  has(slot: number): boolean {
    return this.slots.has(slot)
  }

  /** Visits the slots, without creating an object for each peer. */
  eachSlot(visit: (slot: number) => void): void {
    for (let place = 0; place < this.size; place++) visit(this.slots.at(place))
  }
}
