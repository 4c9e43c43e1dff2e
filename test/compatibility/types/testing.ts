// Compiled by `npm run typecheck`, never run.
import * as t from 'io-ts'
import type { Gossip, Json } from '../../../src/gossip/index.js'
import { differences, SimulatedCluster, withCluster } from '../../../src/tools/testing/index.js'
import type { Equal, Expect } from './expect.js'

const cluster = new SimulatedCluster()
export const pair = cluster.startMany(['a', 'b'])
const names: readonly string[] = ['c', 'd']
export const some = cluster.startMany(names)

type AnyGossip = Gossip<{ readonly [key: string]: Json }>
export type OneForEachName = [
  Expect<Equal<typeof pair, [AnyGossip, AnyGossip]>>,
  Expect<Equal<typeof some, AnyGossip[]>>,
]

interface Values {
  load: number
}
const schema = { load: t.number }
export const byValues = new SimulatedCluster<Values>().start('a')
export const bySchema = new SimulatedCluster({ options: { schema } }).start('a')
export const byTypeOfSchema = new SimulatedCluster<typeof schema>().start('a')
export type AsCreateGossip = [
  Expect<Equal<typeof byValues, Gossip<Values>>>,
  Expect<Equal<typeof bySchema, Gossip<{ readonly load: number }>>>,
  Expect<Equal<typeof byTypeOfSchema, typeof bySchema>>,
]

differences(new SimulatedCluster<Values>({ options: { schema } }))
// @ts-expect-error -- `columnMs` is required
withCluster({}, () => undefined)

withCluster<Values>({ columnMs: 1000 }, ({ cluster }) => {
  cluster.gossip('a').set('load', 1)
  // @ts-expect-error -- `load` must be a number
  cluster.gossip('a').set('load', 'high')
})

const typed = new SimulatedCluster({ options: { schema } })
// @ts-expect-error -- `link` can't be combined with an existing cluster
withCluster({ cluster: typed, columnMs: 1000, link: { loss: 1 } }, () => undefined)
// @ts-expect-error -- an existing cluster's schema determines the value types
withCluster({ cluster: typed, columnMs: 1000 }, ({ cluster }) => cluster.gossip('a').set('load', 'high'))
// @ts-expect-error -- a new cluster's schema determines the value types
withCluster({ options: { schema }, columnMs: 1000 }, ({ cluster }) => cluster.gossip('a').set('load', 'high'))

const next = { options: { schema: { load: t.string } } }
export const canaries = [typed.start('a', next), typed.prepare('b', next), ...typed.startMany(['c'], next)]
export const worker = typed.start('d', { options: { roles: ['worker'] } })
export type OwnSchema = [
  Expect<Equal<typeof canaries, Gossip<{ readonly load: string }>[]>>,
  Expect<Equal<typeof worker, typeof bySchema>>,
]
// @ts-expect-error -- a node without its own schema uses the cluster's
export const mistyped: Gossip<{ readonly load: string }> = typed.start('e')
