// Rolling deploys that replace other seeds with `storeSeeds`, as described in docs/guides/deploys.md.
import { hostsOf, SeededCluster } from './seeded-cluster.js'

const oldHosts = hostsOf('old', 3)
const newHosts = hostsOf('new', 3)
const neverAlone = { bootstrap: { aloneAfterMs: Infinity } }

/** Starts a cluster whose members find each other through a DNS name, so the store doesn't list them. */
const clusterWithDnsSeeds = async (seed?: number): Promise<SeededCluster> => {
  const shop = new SeededCluster(seed)
  shop.cluster.network.setDns('shop', oldHosts)
  for (const host of oldHosts) shop.start(host, { seeds: ['shop:7000'] })
  await shop.cluster.advanceByAsync(30_000)
  await shop.expectOneCluster()
  shop.founders.length = 0
  return shop
}

describe('a process that uses storeSeeds next to members with other seeds', () => {
  test('bootstraps a second cluster, even if their seeds lead to it', async () => {
    const shop = await clusterWithDnsSeeds()
    shop.cluster.network.setDns('shop', [...oldHosts, 'new0'])
    await shop.joinAll(['new0'])
    expect(shop.founders).toEqual(['new0'])
  })

  describe('with aloneAfterMs set to Infinity', () => {
    test.each([1, 2, 3].flatMap((seed) => [1, 3].map((surge) => ({ seed, surge }))))(
      'joins them once their seeds lead to it ($surge at a time, random seed $seed)',
      async ({ seed, surge }) => {
        const shop = await clusterWithDnsSeeds(seed)
        for (let first = 0; first < newHosts.length; first += surge) {
          const batch = newHosts.slice(first, first + surge)
          shop.cluster.network.setDns('shop', [...shop.cluster.names, ...batch])
          await shop.cluster.settle(Promise.all(batch.map((host) => shop.start(host, neverAlone).ready())), 30_000)
          await shop.expectOneCluster()
          await shop.leaveAll(oldHosts.slice(first, first + surge))
        }

        // The next deploy drops the option, and finds the members through the store.
        await shop.joinAll(['next'])
        await shop.expectOneCluster()
        expect(shop.founders).toEqual([])
      },
    )

    test('joins them if it replaces one of their fixed seeds at the same address', async () => {
      const shop = new SeededCluster()
      for (const host of oldHosts) shop.start(host, { seeds: oldHosts.map((seed) => `${seed}:7000`) })
      await shop.cluster.advanceByAsync(10_000)
      shop.founders.length = 0
      for (const host of oldHosts) {
        await shop.leaveAll([host])
        await shop.cluster.settle(shop.start(host, neverAlone).ready(), 30_000)
        await shop.expectOneCluster()
      }
      expect(shop.founders).toEqual([])
    })

    test("waits and reports not-joined if their seeds don't lead to it", async () => {
      const shop = await clusterWithDnsSeeds()
      const gossips = newHosts.map((host) => shop.start(host, neverAlone))
      await shop.cluster.advanceByAsync(50_000)
      expect(gossips.map(({ status }) => status)).toEqual(['joining', 'joining', 'joining'])
      expect(
        shop
          .diagnosticsOf('not-joined')
          .map(({ host }) => host)
          .toSorted(),
      ).toEqual(newHosts)
    })
  })
})
