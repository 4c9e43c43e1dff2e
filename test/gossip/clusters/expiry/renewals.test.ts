import { map, timer } from 'rxjs'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts, type Node } from '../support.js'

/** One node renews its leases in turn, each three times in its life. A value is the time of its write. */
const renewing = ({ nodes = 8, leases = 20, ttlMs = 3000 }) => {
  const cluster = new SimulatedCluster()
  const [writer, ...readers] = cluster.startMany(hosts(nodes)) as [Node, ...Node[]]
  cluster.runUntilSettled()
  const seen = { maxDelayMs: 0, expiries: 0, pushes: 0 }
  timer(0, ttlMs / 3 / leases, cluster.scheduler)
    .pipe(map((i) => ({ key: `lease:${i % leases}`, value: cluster.now(), expiresAt: cluster.now() + ttlMs })))
    .subscribe(writer.sink())
  cluster.advanceBy(2000)
  for (const reader of readers) {
    reader.updates$.subscribe((update) => {
      if (update.kind === 'expired') seen.expiries += 1
      if (update.kind !== 'set' || update.isInitial === true) return
      seen.maxDelayMs = Math.max(seen.maxDelayMs, cluster.now() - (update.value as number))
    })
  }
  cluster.network.tap(({ type }, { host }) => {
    if (type === 'rumor' && host === 'n0') seen.pushes += 1
  })
  cluster.advanceBy(4000)
  return { cluster, writer, reader: readers[0] as Node, seen }
}

test('renewals do not wait on a node that is not busy', () => {
  expect(renewing({ leases: 2 }).seen).toMatchObject({ maxDelayMs: 1, expiries: 0 })
})

test.each([
  ['8 nodes', 8],
  ['40 nodes [slow]', 40],
])('a busy node sends under 30 pushes a second, and a renewal waits for less than a second, among %s', (_, nodes) => {
  const { seen } = renewing({ nodes })
  expect(seen.pushes).toBeLessThan(4 * 30)
  expect(seen.maxDelayMs).toBeLessThan(1000)
  expect(seen.expiries).toBe(0)
})

test('the renewal of a short lease does not wait', () => {
  const { seen } = renewing({ nodes: 4, leases: 2, ttlMs: 150 })
  expect(seen.maxDelayMs).toBeLessThanOrEqual(3) // a pull renews the credit now and then
  expect(seen.expiries).toBe(0)
})

test.each<[string, string, (writer: Node, key: string) => void]>([
  ['a new key', 'new', (writer, key) => writer.set(key, 1, { ttlMs: 3000 })],
  ['a deletion', 'lease:9', (writer, key) => writer.delete(key)],
  ['a value without an expiry', 'lease:9', (writer, key) => writer.set(key, 1)],
  ['a value that expires sooner', 'lease:9', (writer, key) => writer.set(key, 1, { ttlMs: 1500 })],
])('%s leaves a busy node at once', (_, key, write) => {
  const { cluster, writer, reader } = renewing({ nodes: 5 })
  write(writer, key)
  cluster.advanceBy(5)
  expect(reader.value(writer.name, key)).toBe(writer.get(key))
})
