// Compiled by `npm run typecheck`, never run.
import * as t from 'io-ts'
import { filter, map, type ObservedValueOf, of } from 'rxjs'
import {
  createGossip,
  type Gossip,
  ofFamily,
  type Update,
  type ValuesOf,
  type WithKey,
} from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip({ cluster: 'fleet', schema: { load: t.number, 'lease:*': t.string, 'slot:*': t.boolean } })
declare const job: string
export const anyNode: Gossip = gossip

gossip.set(`lease:${job}`, 'mine', { ttlMs: 5000 })
// @ts-expect-error -- a lease must be a string
gossip.set(`lease:${job}`, 1)
// @ts-expect-error -- no such family
gossip.set(`leese:${job}`, 'mine')
export const lease = gossip.value('a', `lease:${job}`)
export type Lease = Expect<Equal<typeof lease, string | undefined>>

const leases$ = gossip.updates$.pipe(ofFamily('lease:*'))
export type Key = Expect<Equal<ObservedValueOf<typeof leases$>['key'], `lease:${string}`>>
export const lost$ = leases$.pipe(
  filter((update) => update.kind === 'expired'),
  map(({ previous }) => previous),
)
export type Lost = Expect<Equal<ObservedValueOf<typeof lost$>, string>>
export const load$ = gossip.updates$.pipe(filter((update) => update.key === 'load' && update.kind === 'set'))
export type Load = Expect<Equal<ObservedValueOf<typeof load$>['value'], number>>
// @ts-expect-error -- no such family
gossip.updates$.pipe(ofFamily('leese:*'))

export const family$ = gossip.family$('lease:*', { role: 'worker' })
export const one$ = gossip.values$(`lease:${job}`)
type ByMember = ReadonlyMap<string, string>
export type Family = Expect<Equal<ObservedValueOf<typeof family$>, ReadonlyMap<`lease:${string}`, ByMember>>>
export type One = Expect<Equal<ObservedValueOf<typeof one$>, ByMember>>
export const family = gossip.family('lease:*', { role: 'worker' })
export const one = gossip.values(`lease:${job}`)
export type FamilyGetter = Expect<Equal<typeof family, ObservedValueOf<typeof family$>>>
export type OneGetter = Expect<Equal<typeof one, ByMember>>
// @ts-expect-error -- a key is not a family
gossip.family('load')
// @ts-expect-error -- no such key
gossip.values('laod')
// @ts-expect-error -- no such family
gossip.family$('leese:*')
// @ts-expect-error -- a key is not a family
gossip.family$(`lease:${job}`)
// @ts-expect-error -- a key is not a family
gossip.updates$.pipe(ofFamily('load'))

const jobs$ = of('j1')
jobs$.pipe(map((id) => ({ key: `lease:${id}`, value: 'mine', ttlMs: 5000 }) as const)).subscribe(gossip.sink())
jobs$.pipe(map((id) => ({ key: `lease:${id}`, value: undefined }) as const)).subscribe(gossip.sink())
// @ts-expect-error -- a lease must be a string
jobs$.pipe(map((id) => ({ key: `lease:${id}`, value: 1 }) as const)).subscribe(gossip.sink())
// @ts-expect-error -- without `as const`, the key widens to string
jobs$.pipe(map((id) => ({ key: `lease:${id}`, value: 'mine' }))).subscribe(gossip.sink())
gossip.updates$.subscribe(gossip.sink())
jobs$.subscribe(gossip.sink('lease:main', { ttlMs: 5000 }))
jobs$.pipe(map((key) => ({ key, value: 1, expiresAt: new Date() }))).subscribe(createGossip({ cluster: 'any' }).sink())

const schema = t.type({ load: t.number, 'lease:*': t.string, 'slot:*': t.boolean }).props
export const ofType = createGossip({ cluster: 'fleet', schema })
export const simulated = new SimulatedCluster({ options: { schema } }).start('a')
type LeaseUpdate = WithKey<Update<ValuesOf<typeof schema>>, 'lease:*'>
export type Named = Expect<Equal<ObservedValueOf<typeof leases$>, LeaseUpdate>>
export type OfType = Expect<Equal<typeof ofType, typeof gossip>>
export type Simulated = Expect<Equal<typeof simulated, typeof gossip>>
