import { isDeepStrictEqual, types } from 'node:util'
import { isPlain } from '../../../lib/pure/json.js'
import { List } from '../../../lib/presence-list.js'
import { SortedMap } from '../../../lib/sorted-map.js'

/** `partial` lets a received value have more properties than an expected plain object or error, at any depth. */
export type MatchMode = 'exact' | 'partial'

/**
 * Whether a received value matches the expected one. Arrays, maps and sets must match completely, and other instances must be equal.
 * A presence list matches its items, or a map of them. Asymmetric matchers of Jest and Vitest work, too.
 */
export const matches = (expected: unknown, received: unknown, mode: MatchMode): boolean => {
  if (Object.is(expected, received)) return true
  if (isMatcher(expected)) return expected.asymmetricMatch(received)
  if (!isObject(expected) || !isObject(received)) return false
  if (expected instanceof List) return matches(expected.items, received, mode)
  if (received instanceof List && Array.isArray(expected)) return matches(expected, received.items, mode)
  if (Array.isArray(expected)) {
    return Array.isArray(received) && expected.length === received.length && hasProperties(expected, received, mode)
  }
  if (isMap(expected)) return (isMap(received) || received instanceof List) && hasEntries(expected, received, mode)
  if (types.isNativeError(expected)) {
    if (!types.isNativeError(received) || expected.message !== received.message) return false
    return mode === 'partial' || (expected.name === received.name && hasProperties(expected, received, mode))
  }
  if (isPlain(expected)) {
    const isComparable = mode === 'exact' ? isPlain(received) : !Array.isArray(received)
    return isComparable && hasProperties(expected, received, mode)
  }
  // An instance may keep its content in private fields, as a URL does. Then only its JSON shows a difference.
  return isDeepStrictEqual(expected, received) && isDeepStrictEqual(jsonOf(expected), jsonOf(received))
}

const jsonOf = (instance: { readonly toJSON?: () => unknown }): unknown => instance.toJSON?.()

const isMap = (value: object): value is ReadonlyMap<unknown, unknown> =>
  types.isMap(value) || value instanceof SortedMap

const hasProperties = (expected: object, received: object, mode: MatchMode): boolean =>
  (mode === 'partial' || isDeepStrictEqual(Object.keys(expected).sort(), Object.keys(received).sort())) &&
  Object.entries(expected).every(([key, value]) => matches(value, Reflect.get(received, key), mode))

const hasEntries = (
  expected: ReadonlyMap<unknown, unknown>,
  received: Pick<ReadonlyMap<unknown, unknown>, 'size' | 'has' | 'get'>,
  mode: MatchMode,
): boolean =>
  expected.size === received.size &&
  [...expected].every(([key, value]) => received.has(key) && matches(value, received.get(key), mode))

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

/** A matcher of a test runner, such as `expect.any(Number)`. */
const isMatcher = (value: unknown): value is { readonly asymmetricMatch: (received: unknown) => boolean } =>
  isObject(value) && 'asymmetricMatch' in value && typeof value.asymmetricMatch === 'function'
