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
 * Filters `updates$` or a shared map's `changes$` by key, and narrows the type of `value` accordingly. `'lease:*'`
 * matches all keys starting with `lease:`.
 *
 * @throws `ConfigError` if no key is given, a key isn't a string, or `*` appears anywhere but at the end.
 * @example gossip.updates$.pipe(ofKey('load')).subscribe(({ peer, value }) => console.log(peer, value?.toFixed(2)))
 */
export const ofKey = <U extends { readonly key: string }, K extends U['key']>(
  ...keys: readonly [K, ...K[]]
): OperatorFunction<U, WithKey<U, K>> => {
  if (keys.length === 0) throw new ConfigError('ofKey needs at least one key or family')
  checkKeysOrFamilies('ofKey', keys)
  return filter((update): update is WithKey<U, K> => keys.some((name) => matchesKey(name, update.key)))
}
