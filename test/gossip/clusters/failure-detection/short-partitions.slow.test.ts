import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

test('a node that is cut off from 39 resting peers for 16 s sees them within 2 s on average, and revives no crashed one', () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1, jitterMs: 1 } })
  const crashed = new Set<string>()
  const revived: string[] = []
  for (const node of cluster.startMany(hosts(40))) {
    node.diagnostics$.subscribe()
    node.membership$.subscribe(({ kind, address }) => {
      if (kind === 'recovered' && crashed.has(address.host)) revived.push(address.host)
    })
  }
  const seesRunningPeers = (host: string) =>
    [...cluster.gossip(host).peers.values()].every(
      ({ status, address }) => status === 'alive' || crashed.has(address.host),
    )

  const waitsMs = [1, 2, 3].map((turn) => {
    cluster.advanceBy(25_000)
    cluster.network.partition([`n${turn}`])
    cluster.advanceBy(3000)
    crashed.add(`n${40 - turn}`)
    cluster.crash(`n${40 - turn}`)
    cluster.advanceBy(13_000)
    expect(seesRunningPeers(`n${turn}`)).toBe(false)
    cluster.network.heal()
    return cluster.runUntil(() => cluster.names.every(seesRunningPeers), 30_000, 100) ?? Infinity
  })
  expect(waitsMs.reduce((sum, ms) => sum + ms) / waitsMs.length).toBeLessThanOrEqual(2000)
  expect(revived).toEqual([])
})
