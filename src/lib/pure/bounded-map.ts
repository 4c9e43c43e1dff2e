/** A size-limited map that evicts the least recently set key when full. */
export class BoundedMap<K, V> extends Map<K, V> {
  constructor(private readonly maxSize: number) {
    super()
  }

  override set(key: K, value: V): this {
    this.delete(key)
    if (this.size >= this.maxSize) this.delete(this.keys().next().value as K)
    return super.set(key, value)
  }

  // The built-in versions of these two methods don't call `set`, so they would bypass the limit.
  override getOrInsert(key: K, value: V): V {
    return this.getOrInsertComputed(key, () => value)
  }

  override getOrInsertComputed(key: K, compute: (key: K) => V): V {
    if (!this.has(key)) this.set(key, compute(key))
    return this.get(key) as V
  }
}
