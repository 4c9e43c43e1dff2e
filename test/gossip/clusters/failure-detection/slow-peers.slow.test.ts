import type { LinkRule } from '../../../../src/tools/testing/link.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { messagesWithin } from '../../../support/messages-within.js'

const nodes = 30
const names = Array.from({ length: nodes }, (_, i) => `n${i}`)

/** Creates a cluster and leaves it idle for 30 s. The first `far` nodes use `farLink` for all their links. */
const atRest = (link: Partial<LinkRule>, far = 0, farLink: Partial<LinkRule> = {}): SimulatedCluster => {
  const cluster = new SimulatedCluster({ seed: 3, link })
  for (const name of names.slice(0, far)) {
    for (const other of names) {
      cluster.network.setLink(name, other, farLink)
      cluster.network.setLink(other, name, farLink)
    }
  }
  cluster.startMany(names)
  cluster.advanceBy(30_000)
  return cluster
}

const minuteMs = 60_000

describe('when round trips exceed probeTimeoutMs,', () => {
  const near = messagesWithin(atRest({ latencyMs: 2 }), minuteMs)

  test.each([
    { where: 'everywhere', cluster: () => atRest({ latencyMs: 200 }) },
    { where: 'at random', cluster: () => atRest({ latencyMs: 20, jitterMs: 400 }) },
    { where: 'between two regions', cluster: () => atRest({ latencyMs: 2 }, 10, { latencyMs: 150 }) },
  ])(
    'nodes send less than 1.6x as many messages as on a fast network, with links that are slow $where',
    ({ cluster }) => {
      expect(messagesWithin(cluster(), minuteMs) / near).toBeLessThan(1.6)
    },
  )

  it("nodes don't flood each other with probes, even if round trips also exceed exchangeTimeoutMs", () => {
    expect(messagesWithin(atRest({ latencyMs: 1500 }), minuteMs) / near).toBeLessThan(2.5)
  })

  it('nodes detect a crash without false failures', () => {
    const cluster = atRest({ latencyMs: 400 })
    const failed: string[] = []
    for (const name of names) cluster.gossip(name).failures$.subscribe(({ peer }) => failed.push(peer))
    cluster.crash('n7')
    expect(cluster.runUntil(() => failed.length >= nodes - 1, 15_000)).toBeDefined()
    expect(new Set(failed)).toEqual(new Set(['n7:7000']))
  })
})

const ordinaryNodes = Array.from({ length: 10 }, (_, i) => `n${i}`)

/**
 * Starts ten nodes with default settings and one with the given heartbeat interval, and records the failures that they
 * report.
 */
const withSlow = (heartbeatIntervalMs: number) => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 3, link: { latencyMs: 2 } })
  const failed: string[] = []
  for (const name of [...ordinaryNodes, 'slow']) {
    const gossip = cluster.prepare(name, name === 'slow' ? { settings: { heartbeatIntervalMs } } : {})
    gossip.failures$.subscribe((event) => failed.push(event.peer))
    cluster.run(name)
  }
  return { cluster, failed }
}

describe.each([20_000, 60_000])('a peer with a heartbeat interval of %i ms instead of 1000', (ms) => {
  it('is neither declared failed nor constantly probed as long as it responds', () => {
    const { cluster, failed } = withSlow(ms)
    cluster.advanceBy(5000)
    let digests = 0
    cluster.network.tap(({ type }) => {
      digests += type === 'digest' ? 1 : 0
    })
    cluster.advanceBy(600_000)
    expect(failed).toEqual([])
    expect(digests / 600 / cluster.names.length).toBeLessThan(1.3) // gossip rounds alone account for 1 digest per node per second
  })

  it('is declared failed as quickly as any other peer when it crashes', () => {
    const { cluster, failed } = withSlow(ms)
    cluster.advanceBy(300_000)
    cluster.crash('slow')
    expect(cluster.runUntil(() => failed.length === ordinaryNodes.length, 8000)).toBeDefined()
  })
})
