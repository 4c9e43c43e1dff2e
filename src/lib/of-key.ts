import { filter, type OperatorFunction } from 'rxjs'
import { ConfigError } from './errors.js'
import { checkFamilies, checkKeys, matchesKey } from './key-family.js'

/**
 * What `ofKey` and `ofFamily` emit: the members of the union `U` that may have one of the keys `K`.
 *
 * @example type LeaseUpdate = WithKey<Update<Values>, 'lease:*'>
 */
export type WithKey<U extends { readonly key: string }, K> = U extends unknown
  ? [K & U['key']] extends [never]
    ? never
    : U
  : never

/**
 * Filters `updates$` or a shared map's `changes$` by key, and narrows the type of `value` accordingly. Use `ofFamily`
 * for a key family.
 *
 * @throws `ConfigError` if no key is given, or a key isn't a string or contains `*`.
 * @example gossip.updates$.pipe(ofKey('load')).subscribe(({ peer, value }) => console.log(peer, value?.toFixed(2)))
 */
export const ofKey = <U extends { readonly key: string }, K extends U['key']>(
  ...keys: readonly [K, ...K[]]
): OperatorFunction<U, WithKey<U, K>> => {
  if (keys.length === 0) throw new ConfigError('ofKey needs at least one key')
  checkKeys('ofKey', keys, 'ofFamily')
  return filter((update): update is WithKey<U, K> => keys.some((key) => key === update.key))
}

/**
 * Filters `updates$` or a shared map's `changes$` by key family, and narrows the type of `value` accordingly.
 * `'lease:*'` matches all keys starting with `lease:`. Use `ofKey` for a single key.
 *
 * @throws `ConfigError` if no family is given, or a family isn't a string whose only `*` is at the end.
 * @example gossip.updates$.pipe(ofFamily('lease:*')).subscribe(({ kind, key }) => console.log(kind, key))
 */
export const ofFamily = <U extends { readonly key: string }, K extends U['key'] & `${string}*`>(
  ...families: readonly [K, ...K[]]
): OperatorFunction<U, WithKey<U, K>> => {
  if (families.length === 0) throw new ConfigError('ofFamily needs at least one key family')
  checkFamilies('ofFamily', families, 'ofKey')
  return filter((update): update is WithKey<U, K> => families.some((family) => matchesKey(family, update.key)))
}
