import { createJobs } from '../../../src/features/jobs/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { storeSeeds } from '../../../src/features/storage/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { SimulatedDatabase } from './simulated-database.js'

test('three idle nodes with store seeds, jobs and a 5,000-key map make at most 3 queries per second', async () => {
  const cluster = new SimulatedCluster()
  const database = new SimulatedDatabase(cluster.scheduler)
  const [map] = ['a', 'b', 'c'].map((host) => {
    const store = database.storeFor(host, () => cluster.scheduler)
    const gossip = cluster.start(host, { options: { seeds: storeSeeds(store) } })
    createJobs(gossip, { store }).schedule('report', '0 3 * * *', () => undefined)
    return createSharedMap(gossip, 'flags', { store })
  })
  await cluster.advanceByAsync(10_000)
  for (let i = 0; i < 5000; i++) map!.set(`key ${i}`, i)
  expect(await cluster.settle(map!.replicated())).toBe(2)
  await cluster.advanceByAsync(10_000)

  const queries = jest.spyOn(database, 'fateOf')
  await cluster.advanceByAsync(60_000)
  expect(queries.mock.calls.length / 60).toBeLessThanOrEqual(3)
})
