import * as t from 'io-ts'
import { of } from 'rxjs'
import { ConfigError, createGossip, ofKey, UnknownKeyError, ValueError } from '../../src/index.js'
import { createSharedMap } from '../../src/shared-map/index.js'
import { record } from '../support/virtual-cluster.js'

const cluster = 'test'
const schema = { load: t.number, 'lease:*': t.string }

test('the codec of a family checks each of its keys, and no other', () => {
  const gossip = createGossip({ cluster, schema })
  gossip.set('lease:1', 'mine')
  expect(gossip.get('lease:1')).toBe('mine')
  expect(() => gossip.set('lease:1', 1 as never)).toThrow(ValueError)
  expect(() => gossip.get('lease' as never)).toThrow(UnknownKeyError)
})

test('ofKey takes only a final * for a family', () => {
  const updates$ = of(...['lease:1', 'lease', 'a-z', 'a*z'].map((key) => ({ key })))
  expect(record(updates$.pipe(ofKey('lease:*', 'a*z')), ({ key }) => key)).toEqual(['lease:1', 'a*z', 'end'])
})

test.each(['lease:max', 'lease:long:*', '*'])('a node and a shared map refuse "%s" beside "lease:*"', (name) => {
  const overlapping = { ...schema, [name]: t.number }
  expect(() => createGossip({ cluster, schema: overlapping })).toThrow(ConfigError)
  expect(() => createSharedMap(createGossip({ cluster }), 'map', { schema: overlapping })).toThrow(/family .* includes/)
})

test('a family in the place of a key is refused with the advice to use ofKey', () => {
  expect(() => createGossip({ cluster, schema }).delete('lease:*')).toThrow('ofKey("lease:*")')
  expect(() => createGossip({ cluster }).values$('lease:*')).toThrow('ofKey("lease:*")')
})
