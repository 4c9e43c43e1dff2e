import { filter, type OperatorFunction } from 'rxjs'
import { matchesKey } from './key-family.js'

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
 * @example gossip.updates$.pipe(ofKey('load')).subscribe(({ peer, value }) => console.log(peer, value?.toFixed(2)))
 */
export const ofKey = <U extends { readonly key: string }, K extends U['key']>(
  ...keys: readonly [K, ...K[]]
): OperatorFunction<U, WithKey<U, K>> =>
  filter((update): update is WithKey<U, K> => keys.some((name) => matchesKey(name, update.key)))
