/** A size-limited map that evicts the least recently set key when full. `getOrInsert` bypasses the limit. */
export class BoundedMap<K, V> extends Map<K, V> {
  constructor(private readonly maxSize: number) {
    super()
  }

  override set(key: K, value: V): this {
    this.delete(key)
    if (this.size >= this.maxSize) this.delete(this.keys().next().value as K)
    return super.set(key, value)
  }
}
