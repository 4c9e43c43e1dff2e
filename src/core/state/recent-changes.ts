/** The number of slots that one look-up returns at most: more do not fit into half of a digest. */
const maxReturned = 1024

const initialCapacity = 16
const growthFactor = 1.25
const empty = new Float64Array(0)

/**
 * When each peer last changed. A digest that cannot list all peers lists those that changed lately.
 *
 * Changes are frequent and look-ups are not. So a change only writes one number, and a look-up searches all slots.
 */
export class RecentChanges {
  /** The time of the last change, by slot; `-Infinity` for an empty slot. */
  #changedMs = empty
  #lastMs = -Infinity
  #lastNewsMs = -Infinity

  /** When any peer last changed. */
  get lastMs(): number {
    return this.#lastMs
  }

  /** When any peer last changed in a way that applications see. The collection of tombstones does not count. */
  get lastNewsMs(): number {
    return this.#lastNewsMs
  }

  changed(slot: number, nowMs: number): void {
    this.collected(slot, nowMs)
    this.#lastNewsMs = Math.max(this.#lastNewsMs, nowMs)
  }

  /** A peer has collected tombstones. */
  collected(slot: number, nowMs: number): void {
    if (slot >= this.#changedMs.length) this.#grow(slot + 1)
    this.#changedMs[slot] = nowMs
    this.#lastMs = Math.max(this.#lastMs, nowMs)
  }

  forget(slot: number): void {
    this.#changedMs[slot] = -Infinity
  }

  /** Frees the memory if nothing changed after `ms`. */
  forgetUntil(ms: number): void {
    if (this.#lastMs <= ms) this.#changedMs = empty
  }

  /** The slots that changed after `sinceMs`, the latest first. */
  since(sinceMs: number): number[] {
    if (sinceMs >= this.#lastMs) return []
    const times = this.#changedMs
    const slots: number[] = []
    for (let slot = times.length - 1; slot >= 0; slot--) if ((times[slot] as number) > sinceMs) slots.push(slot)
    return slots.sort((a, b) => (times[b] as number) - (times[a] as number)).slice(0, maxReturned)
  }

  #grow(size: number): void {
    const capacity = Math.max(initialCapacity, size, Math.ceil(this.#changedMs.length * growthFactor))
    const larger = new Float64Array(capacity).fill(-Infinity)
    larger.set(this.#changedMs)
    this.#changedMs = larger
  }
}
