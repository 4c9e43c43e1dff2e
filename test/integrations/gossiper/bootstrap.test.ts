import type { AnyValues, Gossip, GossipOptions } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NodeTime } from '../../../src/tools/testing/node-time.js'
import { simulatedPort } from '../../../src/tools/testing/simulated-cluster.js'

/** Starts a Gossiper in the simulated cluster and returns its underlying node. */
const start = (cluster: SimulatedCluster, host: string, seed: string, options: Partial<GossipOptions> = {}) => {
  const time = new NodeTime(cluster.scheduler)
  const { gossip } = new Gossiper(
    { address: host, port: simulatedPort, seeds: [`${seed}:${simulatedPort}`] },
    {
      createNode: ({ tuning }): Gossip<AnyValues> =>
        cluster.prepare(host, { seeds: [seed], options: { tuning, ...options } }),
      nowMs: () => time.clock().wallMs,
      startTimer: (run, delayMs) => time.schedule(run, delayMs),
    },
  )
  cluster.run(host)
  return gossip
}

const statusesAfter = (cluster: SimulatedCluster, ms: number, nodes: readonly Gossip<AnyValues>[]): string[] => {
  cluster.advanceBy(ms)
  return nodes.map(({ status }) => status)
}

test('Gossipers that list each other as seeds bootstrap a single cluster after 10 s', () => {
  const cluster = new SimulatedCluster()
  const nodes = [start(cluster, 'a', 'b'), start(cluster, 'b', 'a')]
  expect(statusesAfter(cluster, 9000, nodes)).toEqual(['joining', 'joining'])
  expect(statusesAfter(cluster, 6000, nodes)).toEqual(['ready', 'ready'])
  expect(nodes.map(({ members }) => members.size)).toEqual([2, 2])
})

test('a Gossiper without peers keeps waiting for its seed', () => {
  const cluster = new SimulatedCluster()
  expect(statusesAfter(cluster, 40_000, [start(cluster, 'a', 'b')])).toEqual(['joining'])
})

test.each([5000, 11_000])('a Gossiper keeps waiting for its seed if its only peer leaves after %i ms', (ms) => {
  const cluster = new SimulatedCluster()
  const a = start(cluster, 'a', 'b')
  start(cluster, 'b', 'a')
  cluster.advanceBy(ms)
  cluster.leave('b')
  expect(statusesAfter(cluster, 30_000, [a])).toEqual(['joining'])
})

test("a Gossiper that's rejected by its seed doesn't bootstrap a cluster, even if it has another peer", () => {
  const cluster = new SimulatedCluster()
  cluster.start('seed', { options: { cluster: 'other' } })
  const a = start(cluster, 'a', 'seed')
  cluster.start('b', { seeds: ['a'] })
  expect(statusesAfter(cluster, 40_000, [a])).toEqual(['joining'])
  expect(a.peers.size).toBe(1)
})

test("Gossipers that list each other as seeds don't bootstrap if aloneAfterMs is Infinity", () => {
  const cluster = new SimulatedCluster()
  const options = { bootstrap: { aloneAfterMs: Infinity } }
  const nodes = [start(cluster, 'a', 'b', options), start(cluster, 'b', 'a', options)]
  expect(statusesAfter(cluster, 40_000, nodes)).toEqual(['joining', 'joining'])
})
