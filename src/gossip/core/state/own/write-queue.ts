import { LazyDeletionHeap } from '../../../../lib/pure/heap.js'
import type { OwnWrite } from './own-peer.js'

/**
 * One in this many times, we take the oldest write instead of the most urgent. This keeps constantly renewed keys from
 * starving the rest.
 */
export const oldestOneIn = 4

interface Slot {
  write: OwnWrite
  /** When the key's published value expires. */
  readonly publishedUntilMs: number
}

/**
 * One namespace's queued writes during congestion, keeping only the latest per key.
 *
 * Keys whose published value expires soonest go first, so a value the application has renewed doesn't expire on peers.
 * The rest follow in FIFO order.
 */
export class WriteQueue {
  readonly #slots = new Map<string, Slot>()
  readonly #expiring = new LazyDeletionHeap<Slot>(
    (a, b) => a.publishedUntilMs < b.publishedUntilMs,
    (slot) => this.#slots.get(slot.write.key) === slot,
  )
  /**
   * A long-lived iterator positioned before the oldest slot. A new iterator would have to skip all the deleted slots.
   */
  readonly #byAge = this.#slots.values()
  #taken = 0

  get size(): number {
    return this.#slots.size
  }

  /** The slot whose published value expires first. */
  get soonest(): Readonly<Slot> | undefined {
    return this.#expiring.firstCurrent()
  }

  get(key: string): OwnWrite | undefined {
    return this.#slots.get(key)?.write
  }

  /**
   * Queues a write, replacing any queued write for the same key. `publishedUntilMs` is when the key's published value
   * expires.
   */
  put(write: OwnWrite, publishedUntilMs = Infinity): void {
    const waiting = this.#slots.get(write.key)
    if (waiting !== undefined) {
      waiting.write = write
      return
    }
    const slot = { write, publishedUntilMs }
    this.#slots.set(write.key, slot)
    if (publishedUntilMs !== Infinity) this.#expiring.push(slot)
  }

  shortenLeases(sleptMs: number): void {
    for (const slot of this.#slots.values()) slot.write = { ...slot.write, deadlineMs: slot.write.deadlineMs - sleptMs }
  }

  take(): OwnWrite | undefined {
    this.#taken += 1
    const expiring = this.#taken % oldestOneIn === 0 ? undefined : this.soonest
    return expiring === undefined ? this.takeOldest() : this.#remove(expiring)
  }

  takeOldest(): OwnWrite | undefined {
    // Never exhaust the iterator, or it wouldn't see slots added later.
    return this.size === 0 ? undefined : this.#remove(this.#byAge.next().value as Slot)
  }

  drop(key: string): void {
    this.#slots.delete(key)
  }

  #remove({ write }: Slot): OwnWrite {
    this.drop(write.key)
    return write
  }
}
