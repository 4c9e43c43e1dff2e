import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'

const names = Array.from({ length: 200 }, (_, i) => `n${i}`)

/** 200 nodes whose digests cover 20 peers. Records the size of each round's digest, and all failures. */
const settled = (loss: number) => {
  const options = { maxDigestPeers: 20 }
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 5, link: { latencyMs: 2, loss }, settings: options })
  const held: number[] = []
  const failed: string[] = []
  for (const name of names) {
    const gossip = cluster.prepare(name)
    gossip.rounds$.subscribe(({ digestPeers }) => held.push(digestPeers))
    gossip.failures$.subscribe(({ peer }) => failed.push(peer))
    cluster.run(name)
  }
  cluster.introduce()
  return { cluster, held, failed }
}

describe.each([0, 0.25])('digests that hold a tenth of the peers, where %d of the messages are lost', (loss) => {
  it('are readable, and cause no false failure', () => {
    const { cluster, held, failed } = settled(loss)
    cluster.advanceBy(20_000)
    held.length = 0
    cluster.advanceBy(40_000)
    expect(new Set(held)).toEqual(new Set([20])) // an unreadable digest would cause one with sections that covers all peers
    expect(failed).toEqual([])
  })
})
