// This file also runs in browsers, so it must not import Node modules.
import { SortedMap } from './sorted-map.js'

/** An id that's present, with metadata for each of its entries (for example, one per browser tab). */
export interface PresenceItem<M> {
  readonly id: string
  readonly metas: readonly M[]
}

/** An immutable list of the ids present in a topic. Ids and their metadata are in the same order on every node. */
export interface PresenceList<M> extends Iterable<PresenceItem<M>> {
  /** The number of ids. */
  readonly size: number
  /** The items as an array, rebuilt on each access. Use `size`, `has`, `get` or iteration to avoid the copy. */
  readonly items: readonly PresenceItem<M>[]
  has(id: string): boolean
  /** The metadata of an id's entries; `undefined` if it has none. */
  get(id: string): readonly M[] | undefined
}

/**
 * A presence list that builds each id's metadata array lazily. This keeps changes cheap even for ids with many entries,
 * such as "anonymous".
 */
export class List<M, V> implements PresenceList<M> {
  readonly size: number
  declare readonly items: readonly PresenceItem<M>[]
  readonly #byId: SortedMap<V>
  readonly #metasOf: (value: V) => readonly M[]

  constructor(byId: SortedMap<V>, metasOf: (value: V) => readonly M[]) {
    this.size = byId.size
    this.#byId = byId
    this.#metasOf = metasOf
    // Use an own property so assertions and `JSON.stringify` see it. The getter has to be a closure over this list,
    // because Jest copies it to another object, which lacks our private fields.
    Object.defineProperty(this, 'items', { enumerable: true, get: () => [...this] })
  }

  /**
   * Returns a superset of the ids that changed. If both lists come from the same node, the cost depends on how much
   * changed rather than on their size.
   */
  static changedIds(before: PresenceList<unknown>, after: PresenceList<unknown>): Iterable<string> {
    if (#byId in before && #byId in after) return SortedMap.changedKeys<unknown>(before.#byId, after.#byId)
    return new Set([...before, ...after].map(({ id }) => id))
  }

  has(id: string): boolean {
    return this.#byId.has(id)
  }

  get(id: string): readonly M[] | undefined {
    const value = this.#byId.get(id)
    return value === undefined ? undefined : this.#metasOf(value)
  }

  *[Symbol.iterator](): Iterator<PresenceItem<M>> {
    for (const [id, value] of this.#byId) yield { id, metas: this.#metasOf(value) }
  }

  /** Lets `console.log` show the items. */
  [Symbol.for('nodejs.util.inspect.custom')](): unknown {
    return { size: this.size, items: this.items }
  }
}
