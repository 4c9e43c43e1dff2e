import { SimulatedCluster } from '../../../src/testing/index.js'

test('a seed is asked again after the peer at its address has moved', () => {
  const cluster = new SimulatedCluster()
  cluster.start('seed', { options: { name: 'a' } })
  const b = cluster.start('b')
  cluster.advanceBy(5000)
  cluster.crash('seed')
  cluster.start('elsewhere', { seeds: ['b'], options: { name: 'a' } })
  cluster.advanceBy(5000)
  cluster.start('seed', { seeds: [], options: { name: 'c' } })
  expect(cluster.runUntil(() => b.peers.has('c'), 10_000)).toBeDefined()
})

test('a seed that starts under the name of a live node stops, even if its clock is behind', () => {
  const cluster = new SimulatedCluster()
  cluster.start('b')
  cluster.start('a', { seeds: ['b', 'seed'], options: { name: 'a' } })
  cluster.advanceBy(5000)
  cluster.start('seed', { seeds: [], options: { name: 'a' }, clockOffsetMs: -60_000 })
  cluster.advanceBy(10_000)
  expect(cluster.names).toEqual(['b', 'a'])
})
