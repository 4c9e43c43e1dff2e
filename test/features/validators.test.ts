import { createGossip, type Gossip } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as Codec from 'io-ts/lib/Codec.js'
import * as Decoder from 'io-ts/lib/Decoder.js'

test.each<[string, (validator: never, gossip: Gossip) => unknown]>([
  ["a node's key", (load) => createGossip({ cluster: 'test', schema: { load } })],
  ['a whole node', (schema) => createGossip({ cluster: 'test', schema })],
  ["a map's key", (load, gossip) => createSharedMap(gossip, 'loads', { schema: { load } })],
  ['a whole map', (schema, gossip) => createSharedMap(gossip, 'loads', { schema })],
  ['presence', (schema, gossip) => createPresence(gossip, { schema })],
  ['a request', (one, gossip) => createMessages(gossip, { schema: { sum: { request: one, response: one } } })],
])('using an experimental io-ts codec as the schema for %s throws an error with the correct import', (_, create) => {
  const gossip = new SimulatedCluster().prepare('a')
  for (const validator of [Codec.number, Decoder.number])
    expect(() => create(validator as never, gossip)).toThrow(`import * as t from 'io-ts'`)
  expect(() => create(7 as never, gossip)).not.toThrow('io-ts/Codec')
})
