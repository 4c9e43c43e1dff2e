import type { Json } from '../core/lib/json.js'

/** A write that the core has not handled yet. `value` is `undefined` for a deletion. */
export interface QueuedWrite {
  readonly value: Json | undefined
  /** Whether any queued write sets this key. The key then counts towards the limit even after a deletion, as a tombstone. */
  readonly sets: boolean
}

/** Writes that subscribers make while effects are being emitted. They wait in `inOrder`, and `get` reads them from here. */
export class QueuedWrites {
  readonly #latest = new Map<string, QueuedWrite>()
  #waiting = 0

  put(key: string, value: Json | undefined): void {
    const sets = value !== undefined || this.#latest.get(key)?.sets === true
    this.#latest.set(key, { value, sets })
    this.#waiting += 1
  }

  get(key: string): QueuedWrite | undefined {
    return this.#latest.get(key)
  }

  /** Records that the core has handled one write. */
  taken(): void {
    this.#waiting -= 1
    if (this.#waiting === 0) this.#latest.clear()
  }

  /** The number of queued keys: a cheap upper bound for `newKeys`. */
  get size(): number {
    return this.#latest.size
  }

  /** How many keys the queued writes will add to the node. */
  newKeys(has: (key: string) => boolean): number {
    let keys = 0
    for (const [key, { sets }] of this.#latest) if (sets && !has(key)) keys += 1
    return keys
  }
}
