import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { differences as differencesOf } from '../../../../src/tools/testing/views.js'

// One node sets 5,000 values a second across 1,000 keys, in a 10-node cluster with default settings.

const keys = 1000
const tickMs = 10
const writesPerTick = 50
const writingMs = 3000
const entryBytes = 64

const names = Array.from({ length: 10 }, (_, i) => `n${i}`)

const link = (loss: number) => ({ latencyMs: 2, jitterMs: 2, loss })

/**
 * Runs the writer. Returns the time to converge, the peers that were declared failed, and the peak memory use over all
 * ticks.
 */
const run = (seed: number, loss: number) => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed, link: link(loss) })
  const nodes = cluster.startMany(names)
  // On a lossy network, joining can take a while.
  const knowAll = () => nodes.every(({ peers }) => peers.size === names.length - 1)
  expect(cluster.runUntil(knowAll, 120_000)).toBeDefined()
  cluster.advanceBy(5000)
  const failed: string[] = []
  for (const node of nodes) node.failures$.subscribe(({ peer }) => failed.push(peer))
  const { own, writes } = cluster.node('n0')
  let most = { waiting: 0, keys: 0, logged: 0, ownBytes: 0, heldBytes: 0 }
  let asked = 0
  for (let ms = 0; ms < writingMs; ms += tickMs) {
    for (let i = 0; i < writesPerTick; i++) nodes[0]!.set(`key-${asked % keys}`, asked++)
    cluster.advanceBy(tickMs)
    const held = names.slice(1).map((name) => cluster.node(name).peers.bytes)
    most = {
      waiting: Math.max(most.waiting, writes.pressure.waitingKeys),
      keys: Math.max(most.keys, own.entries.valueCount),
      logged: Math.max(most.logged, own.entries.depthSince(0)),
      ownBytes: Math.max(most.ownBytes, own.entries.bytes),
      heldBytes: Math.max(most.heldBytes, ...held),
    }
  }
  const others = names.slice(1).map((name) => cluster.node(name).peers)
  const isEverywhere = () => others.every((peers) => peers.get(own.name)?.maxVersion === own.maxVersion)
  const equalMs = cluster.runUntil(() => writes.pressure.waitingKeys === 0 && isEverywhere(), 10_000, 5)
  return { equalMs, failed, most, published: own.maxVersion, asked, differences: differencesOf(cluster) }
}

test.each([1, 2, 3, 4])(
  'ten nodes converge within 100 ms after a burst of 5,000 writes per second (seed %i)',
  (seed) => {
    const { equalMs, failed, most, published, asked, differences } = run(seed, 0)
    expect(equalMs).toBeLessThanOrEqual(100)
    expect(differences).toEqual([])
    expect(failed).toEqual([])
    expect(most.waiting).toBe(0)
    expect(most.keys).toBe(keys)
    expect(most.logged).toBeLessThanOrEqual(2 * keys + 16)
    expect(most.ownBytes).toBeLessThanOrEqual(keys * entryBytes)
    expect(most.heldBytes).toBeLessThanOrEqual(keys * entryBytes)
    expect(published).toBe(asked)
  },
)

test.each([1, 6])(
  'with 25 percent packet loss, ten nodes converge within 10 s without false failures (seed %i)',
  (seed) => {
    const { equalMs, failed } = run(seed, 0.25)
    expect(equalMs).toBeLessThanOrEqual(10_000)
    expect(failed).toEqual([])
  },
)
