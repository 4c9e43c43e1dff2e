// A sender's broadcast count travels in its gossiped state, which can be lost even though the news of its leave arrives.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { attach, startThree } from './simulated.js'

const possibleGap = { peer: 'a:7000', count: undefined }

/**
 * Node a broadcasts and leaves while it can only reach b. Once a partition of `outageMs` has healed, c gets a digest
 * from b, but none of a's last writes. Node d hears the news from c. Returns what c and d saw of a.
 */
const loseLastWrites = (outageMs: number, hasBroadcast: boolean): unknown[][] => {
  const cluster = new SimulatedCluster({ seed: 7, encode: true, link: { latencyMs: 1 } })
  cluster.startMany(['a', 'b', 'c', 'd'])
  const [a, , c, d] = cluster.names.map((host) => attach(cluster, host))
  cluster.advanceBy(5000)
  if (hasBroadcast) a!.broadcast('earlier', 0)
  void cluster.gossip('a').drain()
  cluster.advanceBy(2000)

  cluster.network.intercept((frame, from, to) => {
    const isDigestForC = to.host === 'c' && String(frame).includes('"t":"digest"')
    return from.host !== 'b' || to.host === 'a' || isDigestForC ? undefined : []
  })
  cluster.network.partition(['a', 'b'])
  cluster.advanceBy(100)
  a!.broadcast('x', 0)
  void cluster.gossip('a').leave({ timeoutMs: 100 })
  cluster.advanceBy(outageMs)
  cluster.network.partition(['a'])
  cluster.runUntil(() => cluster.gossip('c').peers.get(a!.name)?.status === 'left', 20_000, 10)
  cluster.crash('b')
  cluster.advanceBy(20_000)
  expect(cluster.gossip('d').peers.get(a!.name)?.status).toBe('left')
  return [c!, d!].map(({ received }) => received.filter((gap) => JSON.stringify(gap).includes(a!.name)))
}

describe.each([true, false])("if a sender's last writes are lost (earlier broadcasts: %s),", (hasBroadcast) => {
  test('receivers that had declared it failed see a gap', () => {
    expect(loseLastWrites(12_000, hasBroadcast)).toEqual([[possibleGap], [possibleGap]])
  })

  test('a receiver that has heard of those writes sees a gap, even after a short outage', () => {
    expect(loseLastWrites(1000, hasBroadcast)[0]).toEqual([possibleGap])
  })
})

test('a sender that had closed its endpoint causes no gap when it leaves during a partition', () => {
  const { cluster, a, b } = startThree()
  void a.close()
  cluster.advanceBy(2000)
  cluster.network.partition(['b'])
  cluster.advanceBy(15_000)
  cluster.leave('a')
  cluster.advanceBy(1000)
  cluster.network.heal()
  cluster.advanceBy(20_000)
  expect([cluster.gossip('b').peers.get(a.name)?.status, b.received]).toEqual(['left', []])
})
