import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { MembershipLog } from '../../../support/membership-log.js'

const names = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`)

// Many exchanges and connections time out on this network. New nodes haven't measured the loss yet, so they're the most
// prone to false failures.
describe('30 nodes that start on a network with 25% packet loss', () => {
  it.each([12, 13, 17, 18])('declare no peer failed in their first 20 s (seed %i)', (seed) => {
    const { seen, watch } = new MembershipLog()
    const cluster = new SimulatedCluster({ seed, link: { latencyMs: 2, jitterMs: 2, loss: 0.25 }, watch })
    cluster.startMany(names(30))
    cluster.advanceBy(20_000)
    expect(seen.filter(({ event }) => event.kind === 'failed')).toEqual([])
  })
})

// A node may declare a peer failed while other nodes still relay its last heartbeats.
describe('60 nodes on a network with 5% packet loss', () => {
  it.each([1, 2])('detect every crash, without false recoveries (seed %i)', (seed) => {
    const log = new MembershipLog()
    const link = { latencyMs: 2, jitterMs: 2, loss: 0.05 }
    const cluster = new SimulatedCluster({ seed, link, watch: log.watch })
    cluster.startMany(names(60))
    cluster.advanceBy(20_000)
    const dead = names(10).slice(1)
    for (const name of dead) {
      cluster.crash(name)
      cluster.advanceBy(15_000)
    }
    expect(new Set(log.of('failed'))).toEqual(new Set(dead.map((name) => `${name}:7000`)))
    expect(log.of('recovered')).toEqual([])
  })
})
