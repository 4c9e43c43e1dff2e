// Browsers get this file, too, so it imports nothing.

/** The methods of a `ReadonlyMap` that follow from `size`, `get` and `entries`. No value may be `undefined`. */
export abstract class MapView<V> implements ReadonlyMap<string, V> {
  abstract readonly size: number
  abstract get(key: string): V | undefined
  abstract entries(): MapIterator<[string, V]>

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

/**
 * An immutable map, sorted by key. A changed map shares all but O(log n) of its memory with the original. So a stream can emit a
 * new map for each change without copying the entries.
 *
 * It is a weight-balanced tree (Adams 1993), with the parameters that Hirai and Yamamoto (2011) proved correct.
 */
export class SortedMap<V> extends MapView<V> {
  readonly #root: Tree<V>

  private constructor(root: Tree<V>) {
    super()
    this.#root = root
  }

  static empty<V>(): SortedMap<V> {
    return new SortedMap<V>(undefined)
  }

  get size(): number {
    return sizeOf(this.#root)
  }

  get(key: string): V | undefined {
    let tree = this.#root
    while (tree !== undefined && tree.key !== key) tree = key < tree.key ? tree.left : tree.right
    return tree?.value
  }

  *entries(): MapIterator<[string, V]> {
    const ancestors: Branch<V>[] = []
    for (let tree = this.#root; ; tree = tree.right) {
      for (; tree !== undefined; tree = tree.left) ancestors.push(tree)
      tree = ancestors.pop()
      if (tree === undefined) return
      yield [tree.key, tree.value]
    }
  }

  with(key: string, value: V): SortedMap<V> {
    return new SortedMap(insert(this.#root, { key, value }))
  }

  without(key: string): SortedMap<V> {
    return new SortedMap(remove(this.#root, key))
  }
}

interface Pair<V> {
  readonly key: string
  readonly value: V
}

interface Branch<V> extends Pair<V> {
  readonly left: Tree<V>
  readonly right: Tree<V>
  readonly size: number
}

type Tree<V> = Branch<V> | undefined

const sizeOf = <V>(tree: Tree<V>): number => tree?.size ?? 0

const weightOf = <V>(tree: Tree<V>): number => sizeOf(tree) + 1

const branch = <V>(left: Tree<V>, { key, value }: Pair<V>, right: Tree<V>): Branch<V> => ({
  key,
  value,
  left,
  right,
  size: sizeOf(left) + 1 + sizeOf(right),
})

const insert = <V>(tree: Tree<V>, pair: Pair<V>): Branch<V> => {
  if (tree === undefined || pair.key === tree.key) return branch(tree?.left, pair, tree?.right)
  return pair.key < tree.key
    ? balanced(insert(tree.left, pair), tree, tree.right)
    : balanced(tree.left, tree, insert(tree.right, pair))
}

const remove = <V>(tree: Tree<V>, key: string): Tree<V> => {
  if (tree === undefined) return undefined
  const { left, right } = tree
  if (key !== tree.key) {
    return key < tree.key ? balanced(remove(left, key), tree, right) : balanced(left, tree, remove(right, key))
  }
  if (right === undefined) return left
  let successor = right
  while (successor.left !== undefined) successor = successor.left
  return balanced(left, successor, remove(right, successor.key))
}

/** Like `branch`, after one side has grown or shrunk by one key. Rotates if a side has more than three times the weight of the other. */
const balanced = <V>(left: Tree<V>, pair: Pair<V>, right: Tree<V>): Branch<V> => {
  if (right !== undefined && weightOf(right) > 3 * weightOf(left)) {
    const { left: inner, right: outer } = right
    return inner === undefined || weightOf(inner) < 2 * weightOf(outer)
      ? branch(branch(left, pair, inner), right, outer)
      : branch(branch(left, pair, inner.left), inner, branch(inner.right, right, outer))
  }
  if (left !== undefined && weightOf(left) > 3 * weightOf(right)) {
    const { left: outer, right: inner } = left
    return inner === undefined || weightOf(inner) < 2 * weightOf(outer)
      ? branch(outer, left, branch(inner, pair, right))
      : branch(branch(outer, left, inner.left), inner, branch(inner.right, pair, right))
  }
  return branch(left, pair, right)
}
