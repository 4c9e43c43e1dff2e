import { Subscription } from 'rxjs'

/**
 * Keeps items and callbacks in one order until `release`. Callbacks can be canceled, while items can't but only cost a
 * pointer each.
 */
export class WaitingLine<T> {
  #items: (T | undefined)[] = []
  #releasedItems = 0
  /** Maps each callback to the number of items before it. */
  readonly #callbacks = new Map<() => void, number>()

  constructor(private readonly handle: (item: T) => void) {}

  get isEmpty(): boolean {
    return this.#releasedItems === this.#items.length && this.#callbacks.size === 0
  }

  push(item: T): void {
    this.#items.push(item)
  }

  wait(resume: () => void): Subscription {
    this.#callbacks.set(resume, this.#items.length)
    return new Subscription(() => this.#callbacks.delete(resume))
  }

  /** Handles the items and runs the callbacks, including any that are added meanwhile. */
  release(): void {
    while (!this.isEmpty) {
      for (const [resume, itemsBefore] of this.#callbacks) {
        this.#releaseItems(itemsBefore)
        if (this.#callbacks.delete(resume)) resume()
      }
      this.#releaseItems(this.#items.length)
    }
    this.clear()
  }

  clear(): void {
    this.#items = []
    this.#releasedItems = 0
    this.#callbacks.clear()
  }

  #releaseItems(count: number): void {
    while (this.#releasedItems < Math.min(count, this.#items.length)) {
      const item = this.#items[this.#releasedItems] as T
      this.#items[this.#releasedItems] = undefined
      this.#releasedItems += 1
      this.handle(item)
    }
  }
}
