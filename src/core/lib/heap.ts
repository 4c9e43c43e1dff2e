/** A binary min-heap. Equal elements come out in any order. */
export class Heap<T> {
  readonly #items: T[] = []
  readonly #before: (a: T, b: T) => boolean

  constructor(before: (a: T, b: T) => boolean) {
    this.#before = before
  }

  get size(): number {
    return this.#items.length
  }

  peek(): T | undefined {
    return this.#items[0]
  }

  push(item: T): void {
    const items = this.#items
    let hole = items.length
    items.push(item)
    while (hole > 0) {
      const parent = (hole - 1) >>> 1
      const above = items[parent] as T
      if (!this.#before(item, above)) break
      items[hole] = above
      hole = parent
    }
    items[hole] = item
  }

  pop(): T | undefined {
    const items = this.#items
    const top = items[0]
    const last = items.pop()
    if (items.length > 0) this.#sink(last as T)
    return top
  }

  #sink(item: T): void {
    const items = this.#items
    let hole = 0
    for (;;) {
      let child = 2 * hole + 1
      if (child >= items.length) break
      if (child + 1 < items.length && this.#before(items[child + 1] as T, items[child] as T)) child++
      if (!this.#before(items[child] as T, item)) break
      items[hole] = items[child] as T
      hole = child
    }
    items[hole] = item
  }
}

/** The size at which the heap is cleaned, when `size` items remained after the last time. */
const cleanAt = (size: number): number => Math.max(1024, 2 * size)

/**
 * A min-heap for items that may become obsolete before they reach the top.
 *
 * To find and remove one item of a heap is slow. So obsolete items stay until they reach the top, or until they may be more than
 * half of the heap: then all of them are removed at once.
 */
export class LazyDeletionHeap<T> {
  #heap: Heap<T>
  #cleanAt = cleanAt(0)

  /** @param isCurrent Whether an item is not obsolete. */
  constructor(
    private readonly before: (a: T, b: T) => boolean,
    private readonly isCurrent: (item: T) => boolean,
  ) {
    this.#heap = new Heap(before)
  }

  /** The first item, which may be obsolete. */
  peek(): T | undefined {
    return this.#heap.peek()
  }

  push(item: T): void {
    if (this.#heap.size >= this.#cleanAt) this.#clean()
    this.#heap.push(item)
  }

  /** Removes and returns the first item, which may be obsolete. */
  pop(): T | undefined {
    const first = this.#heap.pop()
    this.#cleanAt = Math.min(this.#cleanAt, cleanAt(this.#heap.size))
    return first
  }

  #clean(): void {
    const kept = new Heap(this.before)
    for (let item = this.#heap.pop(); item !== undefined; item = this.#heap.pop()) {
      if (this.isCurrent(item)) kept.push(item)
    }
    this.#heap = kept
    this.#cleanAt = cleanAt(kept.size)
  }
}
