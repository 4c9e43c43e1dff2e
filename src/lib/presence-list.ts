// Browsers get this file, too, so it imports nothing of Node.
import { SortedMap } from './sorted-map.js'

/** An id that is present, with the metadata of its entries, such as one for each browser tab. */
export interface PresenceItem<M> {
  readonly id: string
  readonly metas: readonly M[]
}

/** The ids that are present in a topic. A list never changes. All nodes show the ids and their metadata in the same order. */
export interface PresenceList<M> extends Iterable<PresenceItem<M>> {
  /** The number of ids. */
  readonly size: number
  /** The items as an array, built on each read. The other members copy nothing. */
  readonly items: readonly PresenceItem<M>[]
  has(id: string): boolean
  /** The metadata of an id's entries; `undefined` if it has none. */
  get(id: string): readonly M[] | undefined
}

/** Builds the array of an id only when it is read. So a change is also cheap for an id with many entries, such as "anonymous". */
export class List<M, V> implements PresenceList<M> {
  readonly size: number
  declare readonly items: readonly PresenceItem<M>[]
  readonly #byId: SortedMap<V>
  readonly #metasOf: (value: V) => readonly M[]

  constructor(byId: SortedMap<V>, metasOf: (value: V) => readonly M[]) {
    this.size = byId.size
    this.#byId = byId
    this.#metasOf = metasOf
    // An own property, because assertions and `JSON.stringify` see no others. A closure, because Jest copies the getter.
    Object.defineProperty(this, 'items', { enumerable: true, get: () => [...this] })
  }

  /** Includes all ids whose entries differ. For two lists of a node, the time depends only on the changes between them. */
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
