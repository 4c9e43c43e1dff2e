import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'

const names = Array.from({ length: 10 }, (_, i) => `n${i}`)

/** Ten nodes with the defaults, one with slow heartbeats, and all failures that they report. */
const withSlow = (heartbeatIntervalMs: number) => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 3, link: { latencyMs: 2 } })
  const failed: string[] = []
  for (const name of [...names, 'slow']) {
    const gossip = cluster.prepare(name, name === 'slow' ? { settings: { heartbeatIntervalMs } } : {})
    gossip.failures$.subscribe((event) => failed.push(event.peer))
    cluster.run(name)
  }
  return { cluster, failed }
}

describe.each([20_000, 60_000])('a peer with a heartbeat interval of %i ms instead of 1000', (ms) => {
  it('is neither declared failed nor probed constantly while it answers', () => {
    const { cluster, failed } = withSlow(ms)
    cluster.advanceBy(5000)
    let digests = 0
    cluster.network.tap(({ type }) => (digests += type === 'digest' ? 1 : 0))
    cluster.advanceBy(600_000)
    expect(failed).toEqual([])
    expect(digests / 600 / cluster.names.length).toBeLessThan(1.3) // rounds account for 1
  })

  it('is declared failed as quickly as any other peer when it stops answering', () => {
    const { cluster, failed } = withSlow(ms)
    cluster.advanceBy(300_000)
    cluster.crash('slow')
    expect(cluster.runUntil(() => failed.length === names.length, 8000)).toBeDefined()
  })
})
