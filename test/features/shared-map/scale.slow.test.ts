import { contentOf, MapDeployment } from './support.js'

/**
 * The number of replicas. Every node connects to all the others at startup, so 300 nodes need six minutes of CPU time
 * and about 6 GB in one process.
 */
const count = Number(process.env['NODES'] ?? 30)

test(`${count} replicas start together, keep few connections while idle, and spread a crashed writer's write`, async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const names = Array.from({ length: count }, (_, i) => `pod-${i}`)
  const maps = names.map((name) => deployment.start(name, {}, { seeds: ['pod-0'] }))
  deployment.untilSync(() => maps.every(({ isReady }) => isReady))
  cluster.advanceBy(15_000)

  const dials = names.map((name) =>
    jest.spyOn(cluster.network.transportAt(cluster.gossip(name).address)!.connections!, 'dial$'),
  )
  cluster.advanceBy(15_000)
  expect(dials.flatMap(({ mock }) => mock.calls)).toEqual([])
  maps[1]!.set('confirmed', 1)
  expect(await cluster.settle(maps[1]!.replicated())).toBe(count - 1)
  // The writer only had four connections left open: to its two partners, and to the two nodes that have it as a
  // partner.
  expect(dials[1]!.mock.calls.length).toBeGreaterThanOrEqual(count - 1 - 4)

  for (const name of names.slice(3)) cluster.network.cut('pod-1', name)
  maps[1]!.set('missed', 1)
  // The writer crashes as soon as its pushes have arrived, before anti-entropy spreads the write.
  deployment.untilSync(() => maps.slice(0, 3).every((map) => map.get('missed') === 1))
  cluster.crash('pod-1')
  expect(maps.filter((map) => map.get('missed') === 1)).toHaveLength(3)
  expect(cluster.runUntil(() => maps.every((map) => map.get('missed') === 1), 20_000)).toBeDefined()
  expect(contentOf(deployment.join('new', {}, { seeds: ['pod-0'] }))).toEqual({ confirmed: 1, missed: 1 })
})
