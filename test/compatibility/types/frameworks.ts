import { type AnyValues, clusterFeed, type Gossip, type Update, type ValuesOf } from 'grapevine-rx'
import { injectCluster, ofFamily, provideGossip } from 'grapevine-rx/angular'
import type { GossipService } from 'grapevine-rx/nestjs'
import type { ClusterPeer, ClusterStreams } from 'grapevine-rx/operators'
import { replay, SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import type { ObservedValueOf } from 'rxjs'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const schema = { load: t.number, 'lease:*': t.string }
type Values = ValuesOf<typeof schema>
const cluster = new SimulatedCluster({ options: { schema } })

// A simulated or replayed node works in both NestJS and Angular without a cast.
export const simulated: GossipService<Values> = cluster.start('a')
export const replayed: GossipService<Values> = replay(cluster, '')
provideGossip({ feed$: clusterFeed(replayed, { keys: ['load'], families: ['lease:*'] }) })
// @ts-expect-error -- the schema requires a number
simulated.set('load', 'high')

export const { updates$ } = injectCluster<Values>()
export const leases$ = updates$.pipe(ofFamily('lease:*'))

export const bothSides: ClusterStreams<Values>[] = [simulated, injectCluster(schema), injectCluster<Values>()]
export const untyped: ClusterStreams[] = [simulated, injectCluster(schema), injectCluster()]
export type SharedPeers = [
  Expect<Equal<ObservedValueOf<ClusterStreams['peers$']>, ReadonlyMap<string, ClusterPeer>>>,
  // @ts-expect-error -- `address` is an object on a node, but a string in a browser client
  ClusterPeer['address'],
]

declare const date: t.Type<Date, number>
const dated = { twoWay: t.type({ at: date, count: t.number }), oneWay: z.object({ at: z.coerce.date() }) }
export const decoded = injectCluster(dated).values('twoWay')().get('a')!
export const validated = injectCluster(dated).values('oneWay')().get('a')!
export const undecoded = injectCluster<ValuesOf<typeof dated>>().values('twoWay')().get('a')!
export const lease = injectCluster(schema).family('lease:*')().get('lease:1')?.get('a')
export const anyValue = injectCluster<AnyValues>().values('any')().get('a')

export type Checks = [
  Expect<Equal<typeof decoded.at, Date>>,
  Expect<Equal<typeof validated.at, string>>,
  Expect<Equal<typeof undecoded, { at: unknown; count: number }>>,
  Expect<Equal<typeof lease, string | undefined>>,
  Expect<Equal<typeof anyValue, AnyValues[string] | undefined>>,
  Expect<Equal<GossipService<{ load: number }>, Gossip<{ load: number }>>>,
  Expect<Equal<ObservedValueOf<typeof updates$>, Update<Values>>>,
  Expect<Equal<ObservedValueOf<typeof leases$>['value'], string | undefined>>,
]
