import { SimulatedCore } from '../../../../src/tools/testing/node-time.js'
import { publishing } from './publishing.js'

test('if the collector runs out of CPU, writers spread across several collectors and no lease expires', () => {
  const { cluster, names, collectors, observe } = publishing({ nodes: 40, keys: 5, ttlMs: 3000 })
  expect(new Set(collectors.values()).size).toBe(1)
  for (const name of names) cluster.time(name).moveTo(new SimulatedCore(cluster.scheduler, 10))
  const seen = observe(5000)
  expect(seen.expiries).toBe(0)
  expect(seen.messagesPerSecond).toBeLessThan(40)
  expect(new Set(collectors.values()).size).toBeGreaterThan(2)
})

test.each([
  { nodes: 24, costMs: 1.4 },
  { nodes: 40, costMs: 0.9 },
])('$nodes nodes recover after their machine runs four times slower for 3 s', ({ nodes, costMs }) => {
  const { cluster, names, observe } = publishing({ nodes, keys: 1, ttlMs: 3000 })
  const core = new SimulatedCore(cluster.scheduler, 4 * costMs)
  for (const name of names) cluster.time(name).moveTo(core)
  expect(observe(3000).maxDelayMs).toBeGreaterThan(1000)
  core.costMs = costMs
  cluster.advanceBy(35_000)
  const seen = observe(3000)
  expect(seen.maxDelayMs).toBeLessThan(500)
  expect(seen.expiries).toBe(0)
})

test('a node keeps emitting heartbeats while incoming messages saturate its CPU', () => {
  const { cluster } = publishing({ keys: 10, tuning: { maxBatchMs: 0 } })
  const heartbeats: unknown[] = []
  cluster.time('n0').moveTo(new SimulatedCore(cluster.scheduler, 15))
  cluster.advanceBy(3000)
  cluster.gossip('n0').heartbeats$.subscribe((heartbeat) => heartbeats.push(heartbeat))
  cluster.advanceBy(6000)
  expect(heartbeats.length).toBeGreaterThanOrEqual(3)
})
