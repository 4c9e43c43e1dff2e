import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { MembershipLog } from '../../../support/membership-log.js'

const names = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`)

// Many exchanges and connections time out here. A new node has not measured the loss yet, so it is most at risk of false failures.
describe('thirty nodes that start on a network that loses every fourth packet', () => {
  it.each([12, 13, 17, 18])('declare no peer failed in their first twenty seconds (seed %i)', (seed) => {
    const { seen, watch } = new MembershipLog()
    const cluster = new SimulatedCluster({ seed, link: { latencyMs: 2, jitterMs: 2, loss: 0.25 }, watch })
    cluster.startMany(names(30))
    cluster.advanceBy(20_000)
    expect(seen.filter(({ event }) => event.kind === 'failed')).toEqual([])
  })
})

// A node may declare a peer failed while other nodes still relay its last heartbeats.
describe('sixty nodes on a network that loses one packet in twenty', () => {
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
