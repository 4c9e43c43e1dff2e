// Checks how schemas and type arguments narrow values. Compiled by `npm run typecheck`, never run.
import * as t from 'io-ts'
import { map, type Observable } from 'rxjs'
import { z } from 'zod'
import { createGossip, type Gossip, type Json, ofKey, type PeerName, type Round } from '../../../src/gossip/index.js'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip({ cluster: 'orders', schema: { load: t.number, role: t.string } })

export const load$ = gossip.updates$.pipe(
  ofKey('load'),
  map(({ value }) => value),
)
export const both$ = gossip.updates$.pipe(
  ofKey('load', 'role'),
  map(({ value }) => value),
)
export type Both = Expect<Equal<typeof both$, Observable<number | string | undefined>>>
// @ts-expect-error -- no such key
gossip.updates$.pipe(ofKey('laod'))
export type Narrowed = Expect<Equal<typeof load$, Observable<number | undefined>>>

// A value typed as an interface is accepted, even though interfaces have no implicit index signature.
interface State {
  readonly load: number
  readonly note?: string | undefined
}
declare const state: State
const untyped = createGossip({ cluster: 'orders' })
untyped.set('state', state)
untyped.set('states', [state])

// Without a schema, a type argument describes the values. Both the argument and its values can be interfaces.
interface Values {
  readonly load: number
  readonly state: State
}
const typed = createGossip<Values>({ cluster: 'orders' })
typed.set('state', state)
export type Typed = Expect<Equal<ReturnType<typeof typed.value<'state'>>, State | undefined>>
// @ts-expect-error -- `load` must be a number
typed.set('load', 'high')
// @ts-expect-error -- no such key
typed.set('laod', 1)

// A function can accept any node as a plain `Gossip`, without type arguments, and still write to it.
export const publish = (gossip: Gossip): void => gossip.set('load', 1)
publish(untyped)
publish(typed)
publish(gossip)
export const generic = <V extends object>(gossip: Gossip<V>): Gossip => gossip
// @ts-expect-error -- a node with different value types isn't assignable
export const other: Gossip<{ load: string }> = gossip

export const json$ = untyped.updates$.pipe(
  ofKey('load'),
  map(({ value }) => value),
)
export type Untyped = Expect<Equal<typeof json$, Observable<Json | undefined>>>

// Writers pass the schema's input type, and readers get its output type.
const dated = createGossip({ cluster: 'orders', schema: { at: z.string().transform((text) => new Date(text)) } })
dated.set('at', '2027-01-05')
export type Output = Expect<Equal<ReturnType<typeof dated.get<'at'>>, Date | undefined>>
// @ts-expect-error -- writers must pass the input type, not the output type
dated.set('at', new Date())
publish(dated)

export const write = <V extends object, K extends keyof V & string>(gossip: Gossip<V>, key: K, value: V[K]): void =>
  gossip.set(key, value)

export type Contacted = Expect<Equal<Round['contacts'][number]['peer'], PeerName | undefined>>
