// Browsers get this file, too, so it imports nothing.

/**
 * An immutable map, sorted by key. A changed map shares all but O(log n) of its memory with the original. So a stream can emit a
 * new map for each change without copying the entries. No value may be `undefined`.
 *
 * It is a B+ tree, which needs about 20 bytes for an entry. A deletion removes empty nodes and merges none, so the height is
 * logarithmic in the number of insertions (Sen and Tarjan 2009).
 */
export class SortedMap<V> implements ReadonlyMap<string, V> {
  static readonly #empty = new SortedMap<never>({ isLeaf: true, keys: [], items: [] }, 0)
  readonly #root: Node
  readonly #size: number

  private constructor(root: Node, size: number) {
    this.#root = root
    this.#size = size
  }

  static empty<V>(): SortedMap<V> {
    return SortedMap.#empty
  }

  get size(): number {
    return this.#size
  }

  get(key: string): V | undefined {
    let node = this.#root
    while (!node.isLeaf) node = node.items[childIndex(node, key)] as Node
    const index = childIndex(node, key)
    return node.keys[index] === key ? (node.items[index] as V) : undefined
  }

  entries(): MapIterator<[string, V]> {
    return entriesBelow<V>(this.#root)
  }

  with(key: string, value: V): SortedMap<V> {
    const roots = changed(this.#root, key, value)
    const root = roots.length === 1 ? (roots[0] as Node) : parentOf(roots)
    return new SortedMap(root, this.#size + Number(!this.has(key)))
  }

  without(key: string): SortedMap<V> {
    if (!this.has(key)) return this
    const [root] = changed(this.#root, key, undefined)
    return root === undefined ? SortedMap.empty() : new SortedMap(root, this.#size - 1)
  }

  has(key: string): boolean {
    return this.get(key) !== undefined
  }

  *keys(): MapIterator<string> {
    for (const [key] of this) yield key
  }

  *values(): MapIterator<V> {
    for (const [, value] of this) yield value
  }

  forEach(visit: (value: V, key: string, map: ReadonlyMap<string, V>) => void, thisArg?: unknown): void {
    for (const [key, value] of this) visit.call(thisArg, value, key, this)
  }

  [Symbol.iterator](): MapIterator<[string, V]> {
    return this.entries()
  }

  /** Lets `console.log` show the entries. */
  [Symbol.for('nodejs.util.inspect.custom')](): Map<string, V> {
    return new Map(this)
  }
}

/** The items of a leaf are values. Those of other nodes are nodes, each under its lowest key. */
interface Node {
  readonly isLeaf: boolean
  readonly keys: readonly string[]
  readonly items: readonly unknown[]
}

/** A change copies one node on each level. Wider nodes would save little memory, and make changes slower. */
const maxItems = 32

/** The index of the last key that is not above this one, or else 0. */
const childIndex = ({ keys }: Node, key: string): number => {
  let low = 0
  for (let high = keys.length - 1; low < high;) {
    const middle = (low + high + 1) >>> 1
    if ((keys[middle] as string) <= key) low = middle
    else high = middle - 1
  }
  return low
}

function* entriesBelow<V>({ isLeaf, keys, items }: Node): Generator<[string, V], undefined> {
  for (let index = 0; index < keys.length; index++) {
    if (isLeaf) yield [keys[index] as string, items[index] as V]
    else yield* entriesBelow<V>(items[index] as Node)
  }
}

const parentOf = (items: Node[]): Node => ({ isLeaf: false, keys: items.map(({ keys }) => keys[0] as string), items })

/** Sets a key, or deletes it if the value is `undefined`. Returns the nodes that replace this one. */
const changed = (node: Node, key: string, value: unknown): Node[] => {
  const index = childIndex(node, key)
  if (!node.isLeaf) return spliced(node, index, 1, parentOf(changed(node.items[index] as Node, key, value)))
  const nearest = node.keys[index] ?? key
  const added = value === undefined ? { keys: [], items: [] } : { keys: [key], items: [value] }
  return spliced(node, nearest < key ? index + 1 : index, Number(nearest === key), added)
}

/** Replaces `count` items. Returns no node if none is left, and two halves if there are too many. */
const spliced = (node: Node, index: number, count: number, added: Omit<Node, 'isLeaf'>): Node[] => {
  const { isLeaf } = node
  const keys = node.keys.toSpliced(index, count, ...added.keys)
  const items = node.items.toSpliced(index, count, ...added.items)
  if (keys.length <= maxItems) return keys.length === 0 ? [] : [{ isLeaf, keys, items }]
  const part = (from: number, to?: number) => ({ isLeaf, keys: keys.slice(from, to), items: items.slice(from, to) })
  return [part(0, maxItems / 2), part(maxItems / 2)]
}
