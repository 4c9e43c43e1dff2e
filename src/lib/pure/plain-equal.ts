/** Stops the comparison of two cyclic values. */
const maxDepth = 32

/**
 * Whether two values are made of equal plain objects, arrays and primitives. It's a shortcut for the much slower
 * `isDeepStrictEqual`, so false isn't final: it's also the result for equal instances and deeply nested values. Like
 * JSON, it ignores symbol keys and an array's named properties.
 */
export const isPlainEqual = (one: unknown, other: unknown, depth = 0): boolean => {
  if (Object.is(one, other)) return true
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return false
  if (depth === maxDepth) return false
  if (Array.isArray(one)) return Array.isArray(other) && haveEqualItems(one, other, depth + 1)
  return isLiteral(one) && isLiteral(other) && haveEqualFields(one, other, depth + 1)
}

type Fields = Readonly<Record<string, unknown>>

const isLiteral = (value: object): value is Fields => Object.getPrototypeOf(value) === Object.prototype

const haveEqualItems = (one: readonly unknown[], other: readonly unknown[], depth: number): boolean => {
  if (one.length !== other.length) return false
  for (let index = 0; index < one.length; index++) if (!isPlainEqual(one[index], other[index], depth)) return false
  return true
}

const haveEqualFields = (one: Fields, other: Fields, depth: number): boolean => {
  const keys = Object.keys(one)
  if (keys.length !== Object.keys(other).length) return false
  for (const key of keys) if (!Object.hasOwn(other, key) || !isPlainEqual(one[key], other[key], depth)) return false
  return true
}
