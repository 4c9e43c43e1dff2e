import { clusterFeed, type Gossip, type Update, type ValuesOf } from 'grapevine-rx'
import { injectCluster, ofKey, provideGossip } from 'grapevine-rx/angular'
import type { GossipService } from 'grapevine-rx/nestjs'
import { replay, SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import type { ObservedValueOf } from 'rxjs'
import type { Equal, Expect } from './expect.js'

const schema = t.type({ load: t.number, 'lease:*': t.string })
type Values = ValuesOf<typeof schema>
const cluster = new SimulatedCluster({ options: { schema } })

// A simulated or replayed node needs no cast in either framework.
export const simulated: GossipService<typeof schema> = cluster.start('a')
export const replayed: GossipService<typeof schema.props> = replay(cluster, '')
provideGossip({ feed$: clusterFeed(replayed, { keys: ['load', 'lease:*'] }) })
// @ts-expect-error -- the schema wants a number
simulated.set('load', 'high')

export const { updates$ } = injectCluster<Values>()
export const leases$ = updates$.pipe(ofKey('lease:*'))

export type Checks = [
  Expect<Equal<GossipService<{ load: number }>, Gossip<{ load: number }>>>,
  Expect<Equal<ObservedValueOf<typeof updates$>, Update<Values>>>,
  Expect<Equal<ObservedValueOf<typeof leases$>['value'], string | undefined>>,
]
