import { addHash, hashEnd, hashOf, type PeerGeneration, subtractHash } from './fingerprint.js'

/** The slot of this node itself in the membership list. */
export const ownSlot = -1

/** A part of the membership list: the generations whose hashes are in the same range. */
export interface Section {
  /** The position of the first generation. */
  readonly start: number
  readonly size: number
  readonly fingerprint: number
}

/**
 * The generations that this node gossips, its own included, ordered by their hashes.
 *
 * Nodes that know the same generations have the same list with the same fingerprint, so their digests need no names.
 * See line 1 of the example in anti-entropy/positional/positional-digest.ts. If two lists differ, most of their
 * sections are still the same.
 */
export class MembershipList {
  /** The hash at each position, in ascending order. */
  readonly #hashes: number[]
  /** The slot at each position. */
  readonly #slots: number[] = [ownSlot]
  #ownGeneration: number
  #fingerprint: number
  #changedMs = -Infinity

  constructor(
    private readonly own: PeerGeneration,
    private readonly generationAt: (slot: number) => PeerGeneration,
  ) {
    this.#ownGeneration = own.generation
    this.#fingerprint = hashOf(own)
    this.#hashes = [this.#fingerprint]
  }

  get size(): number {
    return this.#slots.length
  }

  /** When a peer was last added or removed. */
  get changedMs(): number {
    return this.#changedMs
  }

  /** The sum of the hashes. Equal lists have equal fingerprints. */
  get fingerprint(): number {
    this.#updateOwnGeneration()
    return this.#fingerprint
  }

  /** The slots by position. Valid until the next change. */
  get slots(): readonly number[] {
    this.#updateOwnGeneration()
    return this.#slots
  }

  /** Up to `count` slots from a position on. The first position follows the last. */
  slotsFrom(start: number, count: number): readonly number[] {
    const { slots, size } = this
    if (start === 0 && count >= size) return slots
    const upToLast = slots.slice(start, start + count)
    return start + count <= size ? upToLast : upToLast.concat(slots.slice(0, Math.min(start, start + count - size)))
  }

  /** One of `count` sections. */
  section(index: number, count: number): Section {
    this.#updateOwnGeneration()
    const width = hashEnd / count
    const start = this.#positionOf(index * width)
    const end = index + 1 === count ? this.size : this.#positionOf((index + 1) * width)
    return { start, size: end - start, fingerprint: this.#hashes.slice(start, end).reduce(addHash, 0) }
  }

  add(slot: number, nowMs: number): void {
    this.#insert(slot, hashOf(this.generationAt(slot)))
    this.#changedMs = nowMs
  }

  /** Removes a peer. Call it before the slot is reused. */
  remove(slot: number, nowMs: number): void {
    this.#delete(slot, hashOf(this.generationAt(slot)))
    this.#changedMs = nowMs
  }

  /** Moves this node to its new position if it has raised its generation. */
  #updateOwnGeneration(): void {
    const { name, generation } = this.own
    if (generation === this.#ownGeneration) return
    this.#delete(ownSlot, hashOf({ name, generation: this.#ownGeneration }))
    this.#insert(ownSlot, hashOf(this.own))
    this.#ownGeneration = generation
  }

  #insert(slot: number, hash: number): void {
    const position = this.#positionOf(hash)
    this.#hashes.splice(position, 0, hash)
    this.#slots.splice(position, 0, slot)
    this.#fingerprint = addHash(this.#fingerprint, hash)
  }

  #delete(slot: number, hash: number): void {
    const position = this.#slots.indexOf(slot, this.#positionOf(hash))
    this.#hashes.splice(position, 1)
    this.#slots.splice(position, 1)
    this.#fingerprint = subtractHash(this.#fingerprint, hash)
  }

  /** The position of the first generation whose hash is at least this. */
  #positionOf(hash: number): number {
    let [low, high] = [0, this.size]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#hashes[middle] as number) < hash) low = middle + 1
      else high = middle
    }
    return low
  }
}
