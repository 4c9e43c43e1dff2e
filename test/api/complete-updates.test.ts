import * as t from 'io-ts'
import { of } from 'rxjs'
import { ConfigError, createGossip, UnknownKeyError, ValueError } from '../../src/index.js'
import { SimulatedCluster } from '../../src/testing/index.js'
import { record } from '../support/virtual-cluster.js'

const pair = () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.runUntilSettled()
  return { cluster, a, b }
}

test('current values and their ends come in slices, and later updates wait for them', () => {
  const { cluster, a, b } = pair()
  for (let i = 0; i < 2500; i++) b.set(`k${i}`, i)
  cluster.advanceBy(5000)
  const updates = record(a.updates$)
  expect(updates).toHaveLength(1000)
  cluster.restart('b').set('k2499', 'again')
  cluster.advanceBy(10_000)
  expect(updates).toHaveLength(5001)
  expect(updates.slice(-2)).toMatchObject([
    { kind: 'expired', key: 'k2499', previous: 2499, reason: 'restarted' },
    { kind: 'set', key: 'k2499', value: 'again', previous: undefined },
  ])
})

test('an expiry that has passed ends the value, but a duration in its place throws', () => {
  const { cluster, a, b } = pair()
  const kinds = record(a.updates$, ({ kind }) => kind)
  b.set('lease', 1)
  cluster.advanceBy(500)
  b.set('lease', 2, cluster.now() - 1)
  expect(b.get('lease')).toBeUndefined()
  cluster.advanceBy(500)
  expect(kinds).toEqual(['set', 'expired'])
  for (const mistake of [10_000, cluster.now() / 1000 + 10]) expect(() => b.set('x', 1, mistake)).toThrow(ValueError)
})

test('the command sink reports what it refuses, and goes on', () => {
  const { a } = pair()
  const diagnostics = record(a.diagnostics$)
  const wrong = [null, 7, { key: 'x', val: 1 }, { value: 1 }, { key: 'x', value: 1, ttlMs: 1, expiresAt: 1 }] as never[]
  of({ key: 'x', value: 0 }, ...wrong, { key: 'y', value: 1 }, { key: 'y', value: undefined }).subscribe(a.sink())
  expect(diagnostics).toHaveLength(wrong.length)
  expect(a.entries(a.name)).toEqual(new Map([['x', 0]]))
})

test('a family has one type, and is no key', () => {
  const schema = { 'lease:*': t.string }
  expect(() => createGossip({ cluster: 'c', schema: { ...schema, 'lease:max': t.number } })).toThrow(ConfigError)
  expect(() => createGossip({ cluster: 'c', schema }).values$('lease:*')).toThrow(UnknownKeyError)
})
