import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import type { Round } from '../../../../src/gossip/index.js'

const roundsInTenSeconds = (cluster: SimulatedCluster, name: string): Round[] => {
  const rounds: Round[] = []
  const subscription = cluster.gossip(name).rounds$.subscribe((round) => rounds.push(round))
  cluster.advanceBy(10_000)
  subscription.unsubscribe()
  return rounds
}

test("two resting nodes whose seeds are each other's DNS names have about one round per second", () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 10, jitterMs: 1 } })
  cluster.network.setDns('a.internal', ['a'])
  cluster.network.setDns('b.internal', ['b'])
  cluster.start('a', { seeds: ['a', 'b.internal'] })
  cluster.start('b', { seeds: ['a.internal'] })
  cluster.advanceBy(25_000)
  expect(roundsInTenSeconds(cluster, 'a').length).toBeLessThan(16)
})

test('a resting node that pauses just after a peer leaves goes on to gossip with the others', () => {
  const cluster = new SimulatedCluster()
  cluster.startMany(['a', 'b', 'c'])
  cluster.advanceBy(20_000)
  const pauses = cluster.gossip('a').membership$.subscribe(() => cluster.pause('a'))
  cluster.leave('c')
  cluster.advanceBy(20_000)
  pauses.unsubscribe()
  cluster.resume('a')
  cluster.advanceBy(20_000)
  const contacts = roundsInTenSeconds(cluster, 'a').flatMap((round) => round.contacts)
  expect(contacts.filter(({ reason }) => reason === 'failed')).toEqual([])
})
