import { LazyDeletionHeap } from '../../lib/heap.js'
import type { Write } from './own-peer.js'

/** One in this many published writes is the oldest waiting one. Otherwise constantly renewed keys would starve the others. */
const oldestOneIn = 4

/** The waiting write of one key. */
interface Slot {
  write: Write
  /** When the published value of the key expires. */
  readonly publishedUntilMs: number
}

/**
 * The writes of one namespace that wait during congestion: at most one for each key, because a later write replaces an earlier one.
 *
 * First come the keys whose published value expires soonest, so that no value expires on other nodes although the application renewed
 * it. Then the others follow in the order of their writes.
 */
export class WriteQueue {
  readonly #slots = new Map<string, Slot>()
  readonly #expiring = new LazyDeletionHeap<Slot>(
    (a, b) => a.publishedUntilMs < b.publishedUntilMs,
    (slot) => this.#slots.get(slot.write.key) === slot,
  )
  /** Stays before the oldest slot. A new iterator would first have to skip all deleted ones. */
  readonly #byAge = this.#slots.values()
  #taken = 0

  get size(): number {
    return this.#slots.size
  }

  get(key: string): Write | undefined {
    return this.#slots.get(key)?.write
  }

  /** Adds a write, or replaces the waiting one of the same key. `publishedUntilMs`: when the published value expires. */
  put(write: Write, publishedUntilMs = Infinity): void {
    const waiting = this.#slots.get(write.key)
    if (waiting !== undefined) {
      waiting.write = write
      return
    }
    const slot = { write, publishedUntilMs }
    this.#slots.set(write.key, slot)
    if (publishedUntilMs !== Infinity) this.#expiring.push(slot)
  }

  /** Lets the values that wait expire `byMs` sooner. */
  shortenLeases(byMs: number): void {
    for (const slot of this.#slots.values()) slot.write = { ...slot.write, deadlineMs: slot.write.deadlineMs - byMs }
  }

  /** Removes and returns the next write. */
  take(): Write | undefined {
    this.#taken += 1
    const slot = (this.#taken % oldestOneIn === 0 ? undefined : this.#expiring.firstCurrent()) ?? this.#oldest()
    if (slot !== undefined) this.drop(slot.write.key)
    return slot?.write
  }

  drop(key: string): void {
    this.#slots.delete(key)
  }

  #oldest(): Slot | undefined {
    // An iterator that has reached the end would not see later slots.
    return this.#slots.size === 0 ? undefined : this.#byAge.next().value
  }
}
