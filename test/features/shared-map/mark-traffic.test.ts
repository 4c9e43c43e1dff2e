import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const startReplicas = (cluster: SimulatedCluster): MapReplica[] => {
  const replicas = cluster.startMany(['a', 'b', 'c']).map((gossip) => new MapReplica(gossip, 'flags', {}))
  cluster.advanceBy(3000)
  return replicas
}

it('few comparisons ask for marks under steady writes [slow]', () => {
  const cluster = new SimulatedCluster()
  const replicas = startReplicas(cluster)
  const answers = replicas.map(({ table }) => jest.spyOn(table.marks, 'listSince'))
  for (let second = 0; second < 120; second++) {
    replicas[second % 3]!.write(`key-${second}`, true, Infinity)
    cluster.advanceBy(1000)
  }
  const count = answers.flatMap(({ mock }) => mock.calls).length
  expect(count).toBeGreaterThanOrEqual(3)
  expect(count).toBeLessThan(60) // out of 360 comparisons
})

it("a replica that pulls a write it missed gets the write's mark with its next comparison", () => {
  const cluster = new SimulatedCluster()
  const [a, , c] = startReplicas(cluster)
  cluster.network.partition(['c'])
  a!.write('key', true, Infinity)
  cluster.advanceBy(100)
  cluster.crash('a')
  cluster.network.heal()
  cluster.network.cut('a', 'c')
  expect(c!.table.get('key')).toBeUndefined()
  expect(cluster.runUntil(() => c!.table.marks.covers(a!.table.get('key')!), 15_000)).toBeDefined()
})
