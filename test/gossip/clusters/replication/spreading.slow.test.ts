import type { LinkRule } from '../../../../src/tools/testing/link.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

/** Makes an entry of about 120 bytes, including its key and version. */
const value = 'x'.repeat(100)

const start = (size: number, link: Partial<LinkRule>) => {
  const cluster = new SimulatedCluster({ seed: 1, link })
  const [writer, ...readers] = cluster.startMany(hosts(size))
  cluster.runUntilSettled()
  cluster.advanceBy(size > 30 ? 2000 : 20_000)
  /** Makes `count` writes, `gapMs` apart. Returns the mean time for a write to reach all nodes. */
  const write = (count: number, gapMs: number): number => {
    const writes = Array.from({ length: count }, () => ({ atMs: 0, missing: readers.length, tookMs: NaN }))
    for (const { updates$ } of readers) {
      updates$.subscribe(({ key, isInitial }) => {
        if (isInitial) return
        const write = writes[Number(key)]!
        if (--write.missing === 0) write.tookMs = cluster.scheduler.now() - write.atMs
      })
    }
    for (const [i, write] of writes.entries()) {
      write.atMs = cluster.scheduler.now()
      writer!.set(String(i), value)
      cluster.advanceBy(gapMs)
    }
    cluster.runUntil(() => writes.every(({ missing }) => missing === 0), 10_000)
    return writes.reduce((sum, { tookMs }) => sum + tookMs, 0) / count
  }
  return { cluster, write }
}

test.each([3, 5, 30, 100])(
  'with %i nodes, steady writes reach each node about once, using less than three times their size in traffic',
  (size) => {
    const { cluster, write } = start(size, { latencyMs: 1 })
    let entries = 0
    cluster.network.tap((message) => {
      if ('deltas' in message) for (const delta of message.deltas) entries += delta.entries.length
    })
    const before = cluster.network.traffic.bytes
    expect(write(200, 5)).toBeLessThan(150)
    const received = 200 * (size - 1)
    expect(entries / received).toBeLessThan(1.2)
    expect((cluster.network.traffic.bytes - before) / received).toBeLessThan(3 * 120)
  },
)

test.each([3, 30])(
  'with %i nodes and 5 percent packet loss, steady writes reach all nodes within 0.5 s on average',
  (size) => {
    const { write } = start(size, { latencyMs: 2, jitterMs: 2, loss: 0.05 })
    expect(write(200, 11)).toBeLessThan(500)
  },
)

test("a stalled or crashed peer doesn't cause writes to be sent more than once", () => {
  const { cluster, write } = start(5, { latencyMs: 1 })
  for (const host of ['stalled', 'crashed']) cluster.start(host)
  cluster.advanceBy(3000)
  cluster.pause('stalled')
  cluster.advanceBy(2000)
  cluster.resume('stalled')
  cluster.crash('crashed')
  cluster.advanceBy(5000)
  let entries = 0
  cluster.network.tap((message) => {
    if ('deltas' in message) for (const delta of message.deltas) entries += delta.entries.length
  })
  write(200, 5)
  expect(entries / (200 * 5)).toBeLessThan(1.2)
})

test('writes route around a newly broken link within two rounds', () => {
  const { cluster, write } = start(3, { latencyMs: 1 })
  cluster.network.cut('n0', 'n2')
  expect(write(3, 1000)).toBeLessThan(2000)
})

test.each([3, 10])('with %i nodes, writes route around a long-broken link within 50 ms', (size) => {
  const { cluster, write } = start(size, { latencyMs: 1 })
  cluster.network.cut('n0', 'n2')
  cluster.advanceBy(30_000)
  expect(write(30, 10_000)).toBeLessThan(50)
})

test('a gossip round delivers a write whose pushes and announcements were all lost', () => {
  const { cluster } = start(3, { latencyMs: 1 })
  const writer = cluster.gossip('n0')
  const reader = cluster.gossip('n2')
  cluster.network.partition(['n0'])
  writer.set('load', 1)
  cluster.advanceBy(500)
  cluster.resetConnections('n0')
  cluster.network.heal()
  const carriers: string[] = []
  cluster.network.tap((message) => {
    if ('deltas' in message && message.deltas.some(({ name }) => name === writer.name)) carriers.push(message.type)
  })
  expect(reader.value(writer.name, 'load')).toBeUndefined()
  expect(cluster.runUntil(() => reader.value(writer.name, 'load') === 1, 3000)).toBeDefined()
  expect(carriers[0]).toMatch(/reply|deltas/)
})

test('writes from 50 nodes reach all the others within a second, even while two more nodes hang', () => {
  const { cluster } = start(52, { latencyMs: 1, jitterMs: 1 })
  for (const host of ['n50', 'n51']) cluster.pause(host)
  const nodes = hosts(50).map((host) => cluster.gossip(host))
  const delaysMs: number[] = []
  for (const { updates$ } of nodes)
    updates$.subscribe(({ key }) => delaysMs.push(cluster.scheduler.now() - Number(key)))
  for (const node of nodes) {
    node.set(String(cluster.scheduler.now()), value)
    cluster.advanceBy(20)
  }
  cluster.advanceBy(1000)
  expect(delaysMs).toHaveLength(50 * 49)
  expect(Math.max(...delaysMs)).toBeLessThan(1000)
})
