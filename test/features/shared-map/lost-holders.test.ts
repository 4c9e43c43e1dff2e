import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { MapDeployment } from './support.js'

describe('replicated() with no other live replica', () => {
  const startTwo = (): MapDeployment => {
    const deployment = new MapDeployment()
    for (const host of ['a', 'b']) deployment.join(host, {}, { machine: host })
    deployment.cluster.advanceBy(2000)
    return deployment
  }
  const save = (deployment: MapDeployment, peers?: number): Promise<number> => {
    deployment.on('a').set('x', 1)
    return deployment.cluster.settle(deployment.on('a').replicated({ peers }))
  }

  it("resolves after a crash, even once the crashed process's address has gone silent", async () => {
    const deployment = startTwo()
    deployment.crash('b')
    deployment.cluster.advanceBy(10_000)
    deployment.switchOff('b')
    deployment.cluster.advanceBy(60_000)
    expect(await save(deployment)).toBe(0)
  })

  it('resolves as soon as a lost machine comes back without the process', async () => {
    const deployment = startTwo()
    deployment.switchOff('b')
    deployment.cluster.advanceBy(60_000)
    const saved = deployment.on('a').replicated()
    deployment.cluster.advanceBy(3000)
    deployment.cluster.switchOn('b')
    expect(await deployment.cluster.settle(saved)).toBe(0)
  })

  it('probes a holder that had crashed before this process started', async () => {
    const deployment = new MapDeployment()
    const { cluster } = deployment
    cluster.startMany(['w1', 'w2', 'w3'])
    deployment.join('old')
    cluster.advanceBy(2000)
    deployment.crash('old')
    cluster.advanceBy(20_000)
    const map = createSharedMap(cluster.start('new'), 'flags')
    await cluster.settle(map.ready())
    expect(await cluster.settle(map.replicated({ timeoutMs: 500 }))).toBe(0)
  })

  it('rejects after a lost machine is forgotten, until a peer arrives or "peers" is 0 [slow]', async () => {
    const deployment = startTwo()
    expect(deployment.cluster.gossip('a').peers.size).toBe(1)
    deployment.switchOff('b')
    deployment.cluster.advanceBy(70 * 60_000)
    expect(deployment.cluster.gossip('a').peers.size).toBe(0)
    await expect(save(deployment)).rejects.toThrow('every peer that has the map is unreachable')
    expect(await save(deployment, 0)).toBe(0)
    deployment.join('c')
    expect(await save(deployment)).toBe(1)
  })

  it("remembers a forgotten holder after a peer's brief visit, but not once a peer has replaced it [slow]", async () => {
    const deployment = startTwo()
    const visit = async (host: string, ms: number): Promise<void> => {
      deployment.join(host)
      deployment.cluster.advanceBy(ms)
      await deployment.leave(host)
      deployment.cluster.advanceBy(1000)
    }
    deployment.switchOff('b')
    deployment.cluster.advanceBy(70 * 60_000)
    await visit('brief', 2000)
    await expect(save(deployment)).rejects.toThrow('"flags": timed out after 10000 ms; every peer that has the map is')
    await visit('replacement', 61_000)
    expect(await save(deployment)).toBe(0)
  })
})
