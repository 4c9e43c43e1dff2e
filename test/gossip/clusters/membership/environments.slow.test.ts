// Two environments run the same program, so they share a cluster name. Only their seeds and node names differ.
import { storeSeeds } from '../../../../src/features/storage/index.js'
import { differences, memoryStore, SimulatedCluster } from '../../../../src/tools/testing/index.js'

let cluster: SimulatedCluster
beforeEach(() => {
  cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
})

const start = (name: string, host: string, seed: string) => cluster.start(host, { seeds: [seed], options: { name } })
const peersOf = (host: string): string[] => [...cluster.gossip(host).peers.keys()].toSorted()

describe("a staging node that reuses a failed production node's address", () => {
  beforeEach(() => {
    start('production-0', 'p0', 'p0')
    start('production-1', 'reused', 'p0')
    cluster.advanceBy(5000)
    cluster.crash('reused')
    cluster.advanceBy(2000)
  })

  const expectTwoClusters = async (): Promise<void> => {
    await cluster.advanceByAsync(40_000)
    expect(peersOf('p0')).toEqual(['production-1'])
    expect(peersOf('reused')).toEqual(['staging-0'])
  }

  it.each([0, 60_000])('stays in its own cluster if it starts %i ms after the failure', async (delayMs) => {
    start('staging-0', 's0', 's0')
    cluster.advanceBy(delayMs)
    start('staging-1', 'reused', 's0')
    await expectTwoClusters()
  })

  it('stays in its own cluster while waiting for the members listed in its store', async () => {
    const seeds = storeSeeds(memoryStore())
    await cluster.settle(cluster.start('s0', { options: { name: 'staging-0', seeds } }).ready())
    cluster.pause('s0')
    cluster.start('reused', { options: { name: 'staging-1', seeds } })
    await cluster.advanceByAsync(3000)
    cluster.resume('s0')
    await expectTwoClusters()
  })

  it('stays in its own cluster when the production node returns at another address', async () => {
    start('staging-0', 's0', 's0')
    start('staging-1', 'reused', 's0')
    cluster.advanceBy(1000)
    const returned = start('production-1', 'p1', 'p0')
    await expectTwoClusters()
    expect([...returned.peers.values()]).toMatchObject([{ name: 'production-0', status: 'alive' }])
  })
})

test.each([
  { side: 'with', replaced: ['a0', 'a1'] },
  { side: 'without', replaced: ['b0', 'b1'] },
])('a partition heals even if every process on the side $side the seed has been replaced', ({ replaced }) => {
  for (const host of ['a0', 'a1', 'b0', 'b1']) start(`old-${host}`, host, 'a0')
  cluster.advanceBy(5000)
  cluster.network.partition(['a0', 'a1'], ['b0', 'b1'])
  cluster.advanceBy(10_000)
  for (const host of replaced) {
    cluster.crash(host)
    start(`new-${host}`, host, 'a0')
    cluster.advanceBy(5000)
  }
  cluster.network.heal()
  cluster.advanceBy(25_000)
  expect(differences(cluster)).toEqual([])
})
