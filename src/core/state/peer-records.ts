/** The 64-bit numbers of a record, by their place. */
export const field = { heartbeat: 0, lastArrivalMs: 1, generation: 2, statusSinceMs: 3 } as const

/** The 32-bit numbers of a record: estimates of the intervals between heartbeats. */
export const estimate = {
  meanMs: 8,
  /** In square milliseconds. */
  variance: 9,
  /** How many intervals the estimates are based on. */
  weight: 10,
} as const

export type Field = (typeof field)[keyof typeof field]
export type Estimate = (typeof estimate)[keyof typeof estimate]

/** A record has space for six 64-bit numbers: four fields, and in the rest three estimates and the place in a group. */
const width = 6
const placeAt = 11
const initialCapacity = 16
const growthFactor = 1.25

/**
 * The numbers of all peers, in flat arrays by slot.
 *
 * Each node has a record for each other node, so a simulation of n nodes has n * n. A record takes 49 bytes here. As objects, the numbers
 * would take several times as much, and slow down garbage collection.
 */
export class PeerRecords {
  #fields = new Float64Array(0)
  #estimates = new Float32Array(0)
  #places = new Int32Array(0)
  #flagBytes = new Uint8Array(0)

  /** Allocates the slots below `size`. New ones contain zeros. */
  reserve(size: number): void {
    if (size <= this.#flagBytes.length) return
    const capacity = Math.max(initialCapacity, size, Math.ceil(this.#flagBytes.length * growthFactor))
    this.#fields = grown(this.#fields, new Float64Array(capacity * width))
    this.#estimates = new Float32Array(this.#fields.buffer)
    this.#places = new Int32Array(this.#fields.buffer)
    this.#flagBytes = grown(this.#flagBytes, new Uint8Array(capacity))
  }

  get(slot: number, at: Field): number {
    return this.#fields[slot * width + at] as number
  }

  set(slot: number, at: Field, value: number): void {
    this.#fields[slot * width + at] = value
  }

  /** The heartbeats of many slots, in their order. `own` is the heartbeat of this node, which has a negative slot. */
  heartbeats(slots: readonly number[], own: number): number[] {
    const fields = this.#fields
    const heartbeats = new Array<number>(slots.length)
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as number
      heartbeats[i] = slot < 0 ? own : (fields[slot * width + field.heartbeat] as number)
    }
    return heartbeats
  }

  getEstimate(slot: number, of: Estimate): number {
    return this.#estimates[slot * 2 * width + of] as number
  }

  setEstimate(slot: number, of: Estimate, value: number): void {
    this.#estimates[slot * 2 * width + of] = value
  }

  /** The place of a slot in its group. */
  place(slot: number): number {
    return this.#places[slot * 2 * width + placeAt] as number
  }

  setPlace(slot: number, place: number): void {
    this.#places[slot * 2 * width + placeAt] = place
  }

  /** Eight flags of a peer. */
  flags(slot: number): number {
    return this.#flagBytes[slot] as number
  }

  setFlags(slot: number, marks: number): void {
    this.#flagBytes[slot] = marks
  }
}

const grown = <T extends { set(from: T): void }>(from: T, to: T): T => {
  to.set(from)
  return to
}

const empty = new Int32Array(0)

/**
 * The slots of the peers with one status. Adding and deleting take constant time. Slots that were added since the last `acceptNew` come
 * after all others; apart from that there is no order.
 */
export class SlotGroup {
  #slots = empty
  #size = 0
  /** The place of the first slot that was added since the last `acceptNew`. */
  #firstNew = 0

  /** @param records Store the place of each slot. A slot belongs to one group at most. */
  constructor(private readonly records: PeerRecords) {}

  get size(): number {
    return this.#size
  }

  /** The slot at a place below `size`. Valid until the next change. */
  at(place: number): number {
    return this.#slots[place] as number
  }

  add(slot: number): void {
    if (this.#size === this.#slots.length) {
      const larger = new Int32Array(Math.max(initialCapacity, Math.ceil(this.#size * growthFactor)))
      larger.set(this.#slots)
      this.#slots = larger
    }
    this.#put(slot, this.#size)
    this.#size += 1
  }

  /** Fills the gap with the last slot. If the gap is among the older slots, the last of those fills it, and a new one moves up. */
  delete(slot: number): void {
    let gap = this.records.place(slot)
    if (gap < this.#firstNew) {
      this.#firstNew -= 1
      this.#put(this.at(this.#firstNew), gap)
      gap = this.#firstNew
    }
    this.#size -= 1
    if (gap < this.#size) this.#put(this.at(this.#size), gap)
  }

  /** Returns the place of the first slot that was added since the last call. From now on all slots count as old. */
  acceptNew(): number {
    const first = this.#firstNew
    this.#firstNew = this.#size
    return first
  }

  has(slot: number): boolean {
    const place = this.records.place(slot)
    return place < this.#size && this.at(place) === slot
  }

  #put(slot: number, place: number): void {
    this.#slots[place] = slot
    this.records.setPlace(slot, place)
  }
}
