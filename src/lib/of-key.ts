import { filter, type OperatorFunction } from 'rxjs'
import { ConfigError } from './errors.js'
import { checkKeysOrFamilies, matchesKey } from './key-family.js'

/**
 * What `ofKey` emits: the members of the union `U` that may have one of the keys `K`.
 *
 * @example type LeaseUpdate = WithKey<Update<Values>, 'lease:*'>
 */
export type WithKey<U extends { readonly key: string }, K> = U extends unknown
  ? [K & U['key']] extends [never]
    ? never
    : U
  : never

/**
 * Filters `updates$`, or `changes$` of a shared map, by key, and narrows the type of `value` to that of these keys. `'lease:*'`
 * stands for all keys that begin with `lease:`.
 *
 * @throws `ConfigError` without a key, and for a key that is no string or has a `*` before its end.
 * @example gossip.updates$.pipe(ofKey('load')).subscribe(({ peer, value }) => console.log(peer, value?.toFixed(2)))
 */
export const ofKey = <U extends { readonly key: string }, K extends U['key']>(
  ...keys: readonly [K, ...K[]]
): OperatorFunction<U, WithKey<U, K>> => {
  if (keys.length === 0) throw new ConfigError('ofKey needs at least one key or family')
  checkKeysOrFamilies('ofKey', keys)
  return filter((update): update is WithKey<U, K> => keys.some((name) => matchesKey(name, update.key)))
}
