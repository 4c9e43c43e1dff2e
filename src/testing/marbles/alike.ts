import { isDeepStrictEqual, types } from 'node:util'
import { isPlain } from '../../core/lib/json.js'
import { List } from '../../lib/presence-list.js'
import { SortedMap } from '../../lib/sorted-map.js'

/**
 * Whether a received value matches the expected one. It may have more properties than an expected plain object. Arrays, maps and
 * sets must match completely, and other instances must be equal. A presence list matches its items, or a map of them. Asymmetric
 * matchers of Jest and Vitest work, too.
 *
 * @example
 * isAlike({ peer: 'a:7000' }, failure) // whatever its phi
 */
export const isAlike = (expected: unknown, received: unknown): boolean => {
  if (Object.is(expected, received)) return true
  if (isMatcher(expected)) return expected.asymmetricMatch(received)
  if (!isObject(expected) || !isObject(received)) return false
  if (expected instanceof List) return isAlike(expected.items, received)
  if (received instanceof List && Array.isArray(expected)) return isAlike(expected, received.items)
  if (Array.isArray(expected)) {
    return Array.isArray(received) && expected.length === received.length && isAlikeIn(expected, received)
  }
  if (isMap(expected)) return (isMap(received) || received instanceof List) && isAlikeMap(expected, received)
  if (types.isNativeError(expected)) return types.isNativeError(received) && expected.message === received.message
  if (isPlain(expected)) return !Array.isArray(received) && isAlikeIn(expected, received)
  // An instance may keep its content in private fields, as a URL does. Then only its JSON shows a difference.
  return isDeepStrictEqual(expected, received) && isDeepStrictEqual(jsonOf(expected), jsonOf(received))
}

const jsonOf = (instance: { readonly toJSON?: () => unknown }): unknown => instance.toJSON?.()

const isMap = (value: object): value is ReadonlyMap<unknown, unknown> =>
  types.isMap(value) || value instanceof SortedMap

const isAlikeIn = (expected: object, received: object): boolean =>
  Object.entries(expected).every(([key, value]) => isAlike(value, Reflect.get(received, key)))

const isAlikeMap = (
  expected: ReadonlyMap<unknown, unknown>,
  received: Pick<ReadonlyMap<unknown, unknown>, 'size' | 'has' | 'get'>,
): boolean =>
  expected.size === received.size &&
  [...expected].every(([key, value]) => received.has(key) && isAlike(value, received.get(key)))

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

/** A matcher of a test runner, such as `expect.any(Number)`. */
const isMatcher = (value: unknown): value is { readonly asymmetricMatch: (received: unknown) => boolean } =>
  isObject(value) && 'asymmetricMatch' in value && typeof value.asymmetricMatch === 'function'
