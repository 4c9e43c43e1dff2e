/**
 * Caches a function's result for as long as the argument exists. A typical argument is a node or an immutable gossiped
 * value.
 */
export const memoizeByIdentity = <K, T>(compute: (key: K) => T): ((key: K) => T) => {
  const results = new WeakMap<object, T>()
  return (key) =>
    typeof key === 'object' && key !== null ? results.getOrInsertComputed(key, () => compute(key)) : compute(key)
}
