// Checks the option types under `exactOptionalPropertyTypes`, where `undefined` must be allowed explicitly. Compiled by
// `npm run typecheck`, never run.
import * as t from 'io-ts'
import { of } from 'rxjs'
import {
  createGossip,
  type Gossip,
  type GossipOptions,
  type Lookup,
  nssocketTransport,
  type NssocketTransportOptions,
  type ValuesOf,
} from '../../../src/gossip/index.js'

// Options can come straight from environment variables, which may be undefined.
createGossip({
  cluster: 'orders',
  name: process.env['POD_NAME'],
  host: '0.0.0.0',
  port: 9000,
  advertise: process.env['POD_IP'],
  seeds: ['gossip.orders.svc.cluster.local:9000'],
})
// @ts-expect-error -- the cluster name can't be undefined
createGossip({ cluster: process.env['CLUSTER'] })

const schema = { load: t.number }
createGossip({ cluster: 'orders', schema })
const atTimes = createGossip({ cluster: 'orders', schema: process.env['STRICT'] === undefined ? undefined : schema })
// @ts-expect-error -- if the schema may be undefined, values can be any JSON
atTimes.value('a', 'load') satisfies number | undefined
declare const untyped: GossipOptions
createGossip(untyped)
declare const typed: GossipOptions<typeof schema>
createGossip(typed).set('load', 0.5)
export const wrapped = <S extends Record<string, t.Mixed>>(options: GossipOptions<S>): Gossip<ValuesOf<S>> =>
  createGossip(options)
wrapped({ cluster: 'orders', schema }).set('load', 0.5)
// @ts-expect-error -- `load` must be a number
wrapped({ cluster: 'orders', schema }).set('load', 'a lot')

type Absent<T> = { readonly [K in keyof T]: undefined }

declare const options: Absent<Omit<GossipOptions, 'cluster'>>
createGossip({ ...options, cluster: 'orders' })

declare const environment: Absent<Required<NonNullable<Parameters<typeof createGossip>[1]>>>
createGossip({ cluster: 'orders' }, environment)

declare const tcp: Absent<NssocketTransportOptions>
nssocketTransport(tcp)
// @ts-expect-error -- there is no such option
nssocketTransport({ connectMs: 5 })

declare const lookup: Lookup | undefined
nssocketTransport({ lookup })

createGossip({ cluster: 'orders', port: process.env.PORT, seeds: process.env.SEEDS })
createGossip({ cluster: 'orders', seeds: of(['a:9000']), limits: { maxPeers: undefined }, tuning: { fanout: 2 } })
// @ts-expect-error -- `maxPeers` belongs in `limits`
createGossip({ cluster: 'orders', maxPeers: 5 })
// @ts-expect-error -- internal settings aren't exposed as options
createGossip({ cluster: 'orders', tuning: { probePhi: 1 } })
