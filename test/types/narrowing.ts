// Compiled by `npm run typecheck`, never run: how schemas and type arguments narrow values.
import * as t from 'io-ts'
import { filter, map, type Observable } from 'rxjs'
import { createGossip, type Gossip, type PeerName, type Round } from '../../src/index.js'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip({ cluster: 'orders', schema: { load: t.number, role: t.string } })

// Before TypeScript 5.5 a filter narrows nothing by itself: a guard says it.
const isLoad = <U extends { readonly key: string }>(update: U): update is Extract<U, { readonly key: 'load' }> =>
  update.key === 'load'
export const load$ = gossip.updates$.pipe(
  filter(isLoad),
  map(({ value }) => value),
)
export type Narrowed = Expect<Equal<typeof load$, Observable<number | undefined>>>

// An interface is a value as any other, though TypeScript gives it no index signature.
interface State {
  readonly load: number
  readonly note?: string | undefined
}
declare const state: State
const untyped = createGossip({ cluster: 'orders' })
untyped.set('state', state)
untyped.set('states', [state])

// Without a schema a type argument says what the values are. The values may be interfaces, and so may the argument itself.
interface Values {
  readonly load: number
  readonly state: State
}
const typed = createGossip<Values>({ cluster: 'orders' })
typed.set('state', state)
export type Typed = Expect<Equal<ReturnType<typeof typed.value<'state'>>, State | undefined>>
// @ts-expect-error -- a load is a number
typed.set('load', 'high')
// @ts-expect-error -- no such key
typed.set('laod', 1)

// A function that takes any node needs no type arguments, and one that takes any key may write.
export const publish = (gossip: Gossip): void => gossip.set('load', 1)
publish(untyped)
export const write = <V extends object, K extends keyof V & string>(gossip: Gossip<V>, key: K, value: V[K]): void =>
  gossip.set(key, value)

export type Contacted = Expect<Equal<Round['contacts'][number]['peer'], PeerName | undefined>>
