import { type Gossip, type GossipOptions, ValueError } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { hostFor } from '../../../src/gossip/for-features.js'

const large = 'x'.repeat(2000)

/** Writes until the node rejects a value. Returns the number of accepted writes and the error. */
const fill = (keys: Pick<Gossip, 'set' | 'get'>, value = large): { count: number; error: ValueError } => {
  for (let count = 0; count < 10_000; count++) {
    try {
      keys.set(`key-${count}`, value)
    } catch (error) {
      if (!(error instanceof ValueError)) throw error
      expect(keys.get(`key-${count}`)).toBeUndefined()
      return { count, error }
    }
  }
  throw new Error('the node refused nothing')
}

const startThree = (limits: GossipOptions['limits'] = { maxStateBytes: 600_000 }) => {
  const cluster = new SimulatedCluster({ options: { limits } })
  const [a, b, c] = cluster.startMany(['a', 'b', 'c'])
  const problems: string[] = []
  for (const node of [a, b, c]) node.diagnostics$.subscribe(({ kind }) => problems.push(kind))
  cluster.advanceBy(3000)
  return { cluster, a, b, c, problems }
}

test.each([
  ['maxKeysPerPeer', 90, 80],
  ['maxStateBytes', 600_000, 97],
] as const)(
  'other writes and a drain still replicate after one namespace has used its share of %s',
  (name, max, share) => {
    const { cluster, a, b, c, problems } = startThree({ [name]: max })
    const { count, error } = fill(a.namespace('greedy'))
    expect([count, error.limit]).toEqual([share, { name, max }])
    expect(error.message).toContain(`the namespace "greedy" has used its share of ${name} = ${max}`)
    const applications = fill(a).count
    a.namespace('small').set('key', 1)
    c.set('key', large)
    void a.drain()
    cluster.advanceBy(3000)
    expect(applications).toBeGreaterThan(0)
    expect([b.entries(a.name).size, b.namespace('small').value(a.name, 'key')]).toEqual([applications, 1])
    expect([b.value(c.name, 'key'), b.peers.get(a.name)?.isDraining]).toEqual([large, true])
    expect(problems).not.toContain('limit-exceeded')
  },
)

test("nodes that fill their shares concurrently stay within the cluster's limit", () => {
  const { cluster, a, b, c, problems } = startThree()
  const counts = [a, b, c].map((node) => fill(node).count)
  cluster.advanceBy(3000)
  a.namespace('small').set('key', 1)
  cluster.advanceBy(1000)
  expect([a, b, c].map(({ name }) => b.entries(name).size)).toEqual(counts)
  expect(b.namespace('small').value(a.name, 'key')).toBe(1)
  expect(problems).not.toContain('limit-exceeded')
})

test("live peers' values reduce a node's share, but a failed peer's values don't", () => {
  const { cluster, a, b } = startThree()
  const alone = fill(a).count
  cluster.advanceBy(3000)
  expect(fill(b).count).toBeCloseTo((2 / 3) * alone, -1)
  cluster.crash('a')
  cluster.advanceBy(10_000)
  expect(fill(b).count).toBe(alone)
})

test("on a congested link, a small namespace and a drain don't wait behind a large namespace's backlog [slow]", () => {
  const cluster = new SimulatedCluster({ link: { bytesPerSecond: 100_000 } })
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.advanceBy(3000)
  for (let i = 0; i < 1000; i++) {
    a.namespace('greedy').set(`key-${i}`, large) // twice the link's bandwidth
    cluster.advanceBy(10)
  }
  a.namespace('small').set('key', 1)
  void a.drain()
  cluster.advanceBy(1000)
  expect([b.namespace('small').value(a.name, 'key'), b.peers.get(a.name)?.isDraining]).toEqual([1, true])
  expect(b.namespace('greedy').entries(a.name).size).toBeLessThan(600)
})

test('when a share is full, a value can be replaced by a smaller one but not a larger one', () => {
  const { a } = startThree()
  fill(a)
  expect(() => a.set('key-0', large.repeat(3))).toThrow(ValueError)
  expect(a.get('key-0')).toBe(large)
  a.set('key-0', 'small')
  expect(a.get('key-0')).toBe('small')
})

test('deleted and expired values free up their share, even before start', () => {
  const cluster = new SimulatedCluster({ options: { limits: { maxStateBytes: 600_000 } } })
  const a = cluster.prepare('a')
  fill(a)
  a.delete('key-0')
  a.set('key-1', large, { ttlMs: 100 })
  a.set('key-2', large, { ttlMs: 1000 })
  cluster.advanceBy(500)
  cluster.run('a')
  a.delete('key-3')
  cluster.advanceBy(1000)
  for (const key of ['new-0', 'new-1', 'new-2', 'new-3']) a.set(key, large)
  expect(() => a.set('new-4', large)).toThrow(ValueError)
})

describe('fullestShares', () => {
  test('predicts how many keys a writer can publish', () => {
    const { a } = startThree({ maxKeysPerPeer: 100 })
    for (const key of ['x', 'y', 'z']) a.namespace('small').set(key, 1)
    for (let i = 0; i < 4; i++) a.set(`key-${i}`, 1)
    expect(hostFor(a).fullestShares().keys).toEqual({ namespace: undefined, used: 4, max: 87 })
    expect(fill(a).count).toBe(87)
  })

  test("predicts how many bytes a writer can publish, counting live peers' values but not failed peers'", () => {
    const { cluster, a, b, c } = startThree()
    for (const peer of [b, c]) fill(peer)
    cluster.advanceBy(3000)
    cluster.crash('c')
    cluster.advanceBy(10_000)
    a.set('key-0', large)
    const { max } = hostFor(a).fullestShares().bytes
    fill(a)
    const { used } = hostFor(a).fullestShares().bytes
    expect(max / ((600_000 - 200_000) / 3)).toBeCloseTo(1, 1)
    a.set('key-0', large + 'x'.repeat(max - used))
    expect(() => a.set('key-0', large + 'x'.repeat(max - used + 1))).toThrow(ValueError)
  })

  test('finds the largest writer of keys and of bytes separately, even before start', () => {
    const a = new SimulatedCluster().prepare('a')
    a.namespace('heavy').set('key', large)
    for (const key of ['x', 'y']) a.namespace('many').set(key, 1)
    expect(hostFor(a).fullestShares()).toMatchObject({ keys: { namespace: 'many' }, bytes: { namespace: 'heavy' } })
  })
})
