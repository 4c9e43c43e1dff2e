import { timer } from 'rxjs'
import type { Node } from '../support.js'
import { publishing } from './publishing.js'

describe('batching in a busy cluster', () => {
  test.each([
    ['6 nodes', { nodes: 6, keys: 10 }, 170, 30],
    ['16 nodes [slow]', { nodes: 16, keys: 20 }, 200, 25],
    ['40 nodes [slow]', { nodes: 40, keys: 1 }, 490, 9],
  ])(
    'delays a rewrite by at most two batches and keeps the message rate low, with %s',
    (_, load, maxMs, maxMessages) => {
      const { observe } = publishing({ ...load, ttlMs: 3000 })
      const seen = observe(2000)
      expect(seen.maxDelayMs).toBeLessThanOrEqual(maxMs)
      expect(seen.messagesPerSecond).toBeLessThan(maxMessages)
      expect(seen.expiries).toBe(0)
    },
  )

  test("doesn't delay values with a TTL more than values without one", () => {
    expect(publishing({ ttlMs: 3000 }).observe(1000).maxDelayMs).toBe(publishing().observe(1000).maxDelayMs)
  })

  test("limits each batch's delay to `maxBatchMs`", () => {
    const { observe, collectors } = publishing({ tuning: { maxBatchMs: 20 } })
    expect(observe(1000).maxDelayMs).toBeLessThanOrEqual(2 * 20 + 3)
    expect(collectors.size).toBeGreaterThan(0)
  })

  test.each<[string, boolean, string, (writer: Node, key: string) => void]>([
    ['sends a rewrite through the collector', false, 'load:0', (writer, key) => writer.set(key, 1, { ttlMs: 3000 })],
    ['is bypassed for a new key', true, 'new', (writer, key) => writer.set(key, 1, { ttlMs: 3000 })],
    ['is bypassed for a deletion', true, 'load:0', (writer, key) => writer.delete(key)],
    [
      'is bypassed for a large rewrite',
      true,
      'load:0',
      (writer, key) => writer.set(key, 'x'.repeat(5000), { ttlMs: 3000 }),
    ],
  ])('%s', (_, arrives, key, write) => {
    const { cluster, load, collectors } = publishing({ ttlMs: 3000 })
    const [writer, reader] = [...collectors.keys()].map((name) => cluster.gossip(name)) as [Node, Node]
    load.unsubscribe()
    cluster.advanceBy(200)
    cluster.pause(collectors.get(writer.name)!)
    write(writer, key)
    cluster.advanceBy(1)
    expect(reader.value(writer.name, key) === writer.get(key)).toBe(arrives)
  })

  test("delivers a writer's queued rewrites when it leaves", async () => {
    const { cluster, load, collectors } = publishing()
    const [writer, reader] = [...collectors.keys()].map((name) => cluster.gossip(name)) as [Node, Node]
    const values: unknown[] = []
    reader.updates$.subscribe(({ value }) => values.push(value))
    load.unsubscribe()
    cluster.pause(collectors.get(writer.name)!)
    writer.set('load:0', 'last')
    cluster.leave(writer.name)
    await cluster.advanceByAsync(100)
    expect(values).toContain('last')
  })
})

test.each([
  ['in a quiet cluster', { keys: 3, ttlMs: 3000 }],
  ['if only one node changes its values', { writers: 1, keys: 40, ttlMs: 3000 }],
  ['if `maxBatchMs` is 0', { tuning: { maxBatchMs: 0 } }],
  ['if the old value is about to expire', { ttlMs: 2050 }],
])("writes aren't batched %s", (_, load) => {
  const { observe, collectors } = publishing(load)
  expect(observe(1000).maxDelayMs).toBeLessThanOrEqual(3) // allows for the occasional pull that renews flow control credit
  expect(collectors.size).toBe(0)
})

test('a lone writer batches frequent renewals of unchanged values', () => {
  const { cluster } = publishing({ writers: 0 })
  timer(0, 10, cluster.scheduler).subscribe((i) =>
    cluster.gossip('n0').set(`lease:${i % 100}`, 'mine', { ttlMs: 3000 }),
  )
  cluster.advanceBy(2000)
  const before = cluster.network.traffic.messages
  cluster.advanceBy(1000)
  expect(cluster.network.traffic.messages - before).toBeLessThan(120) // pushing each renewal would take 500 messages
})
