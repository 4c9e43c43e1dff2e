/** Caches the result of a decoder for each object. Use it for gossiped values, which are immutable and are read at each change of a member. */
export const memoizeByIdentity = <T>(decode: (json: unknown) => T): ((json: unknown) => T) => {
  const results = new WeakMap<object, T>()
  return (json) => {
    if (typeof json !== 'object' || json === null) return decode(json)
    const cached = results.get(json)
    if (cached !== undefined) return cached
    const result = decode(json)
    results.set(json, result)
    return result
  }
}
