import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts, observed } from '../support.js'

test('with tiny digests, phi stays finite and a crash is detected', () => {
  const cluster = new RecordedCluster({ maxDigestBytes: 128 })
  const nodes = hosts(30).map((name) => cluster.add(name))
  cluster.advanceBy(30_000)
  const phis: number[] = []
  nodes[0]!.gossip.phi$.subscribe((sample) => phis.push(...sample.values()))
  const writeForMs = (ms: number): void => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      for (const { gossip } of nodes.slice(0, 6)) gossip.set('k', passedMs)
      cluster.advanceBy(500)
    }
  }
  writeForMs(20_000)
  expect(new Set(phis.map(Number.isFinite))).toEqual(new Set([true]))
  cluster.network.partition(['n29'])
  writeForMs(60_000)
  for (const node of nodes.slice(0, -1)) expect(node.eventsOf('n29')).toContain('failed')
})

/** Limits a digest to about twenty rows. */
const options = { maxMessageBytes: 2048, maxEntryBytes: 512 }
const largeSize = 64
/** How long a new node may take to learn of all its peers. It requests about twenty per round. */
const boundMs = 20_000

test("a new node learns all peers and their values, even if they don't fit in one digest", () => {
  const { cluster, of, settlesWithin } = observed(options, { checked: false })
  const nodes = cluster.startMany(hosts(largeSize))
  nodes.forEach((node, i) => node.set('i', i))
  expect(settlesWithin(12_000)).toBeDefined()
  const complete: boolean[] = []
  cluster.network.tap((message) => message.type === 'digest' && complete.push(message.complete))
  const newcomer = cluster.start('newcomer')
  const knowsAll = () =>
    newcomer.peers.size === largeSize && nodes.every(({ name }, i) => newcomer.value(name, 'i') === i)
  expect(cluster.runUntil(knowsAll, boundMs, 100)).toBeDefined()
  expect(settlesWithin(boundMs)).toBeDefined()
  expect(complete).toContain(false)
  expect(of('failed')).toEqual([])
})

test("a new node knows all peers when joined() resolves, even if they don't fit in its largest digest", async () => {
  // With the default limits, a digest overflows in the same way at 1,000 nodes.
  const cluster = new SimulatedCluster({ encode: true, settings: { maxMessageBytes: 6500, maxEntryBytes: 512 } })
  cluster.startMany(hosts(100))
  cluster.runUntilSettled()
  const newcomer = cluster.start('newcomer')
  await cluster.settle(newcomer.joined())
  expect(newcomer.peers.size).toBe(100)
})
