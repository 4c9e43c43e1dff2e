import * as fc from 'fast-check'
import type { GossipEnvironment } from '../../../src/gossip/node/runtime/environment.js'
import { VersionedMap } from '../../../src/gossip/core/state/maps/versioned-map.js'
import { rankedByScore } from '../../../src/lib/pure/hash.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

const highestScoring = (key: string, names: readonly string[]): string | undefined => rankedByScore(key, names)[0]

const keys = Array.from({ length: 200 }, (_, i) => `job-${i}`)

describe('rendezvous hashing', () => {
  const names = fc.uniqueArray(fc.string({ minLength: 1 }), { minLength: 1, maxLength: 30 })

  test('picks the same owner regardless of the order of the names', async () => {
    await fc.assert(
      fc.property(fc.string(), names, (key, some) => {
        expect(highestScoring(key, [...some].reverse())).toBe(highestScoring(key, some))
      }),
    )
  })

  test('ranks names in the order in which they would take over a key', async () => {
    await fc.assert(
      fc.property(fc.string(), names, (key, some) => {
        const ranked = rankedByScore(key, some)
        expect(some.map((_, rank) => highestScoring(key, ranked.slice(rank)))).toEqual(ranked)
      }),
    )
  })

  test("spreads keys evenly, and spreads a removed name's keys evenly over the rest", () => {
    const pods = Array.from({ length: 10 }, (_, i) => `pod-${i}`)
    const many = Array.from({ length: 5000 }, (_, i) => `key-${i}`)
    const count = (of: readonly string[], among: readonly string[]) => {
      const counts = new Map<string | undefined, number>()
      for (const key of of) counts.set(highestScoring(key, among), (counts.get(highestScoring(key, among)) ?? 0) + 1)
      return [...counts.values()]
    }
    for (const share of count(many, pods)) expect(Math.abs(share - 500)).toBeLessThan(100)
    const orphans = many.filter((key) => highestScoring(key, pods) === 'pod-3')
    const rest = pods.filter((pod) => pod !== 'pod-3')
    for (const share of count(orphans, rest)) expect(Math.abs(share - orphans.length / 9)).toBeLessThan(35)
  })

  test('picks the same owners in every version, since the scores are part of the protocol', () => {
    const owners = keys.slice(0, 12).map((key) => highestScoring(key, ['ada', 'bob', 'cem', 'dän']))
    expect(owners.join(' ')).toMatchInlineSnapshot(`"bob bob ada ada ada cem ada ada dän dän cem bob"`)
  })
})

describe('owner', () => {
  let cluster: VirtualCluster
  beforeEach(() => {
    cluster = new VirtualCluster()
  })
  afterEach(() => cluster.stop())

  test('gives the same answer on every node, and assigns some keys to each', async () => {
    const { a, b, c } = await cluster.trio()
    const owners = keys.map((key) => a.owner(key))
    expect(new Set(owners)).toEqual(new Set(['a', 'b', 'c']))
    for (const other of [b, c]) expect(keys.map((key) => other.owner(key))).toEqual(owners)
  })

  test('reassigns the keys of a node that leaves or fails, without moving any other keys', async () => {
    const { a, b, c } = await cluster.trio()
    const before = keys.map((key) => a.owner(key))
    await b.leave()
    cluster.run(1000)
    const without = keys.map((key) => a.owner(key))
    expect(without).not.toContain('b')
    expect(without.filter((owner, i) => owner !== before[i])).toHaveLength(
      before.filter((owner) => owner === 'b').length,
    )
    await c.stop()
    cluster.run(30_000)
    expect(new Set(keys.map((key) => a.owner(key)))).toEqual(new Set(['a']))
  })

  test('assigns a new node its share of the keys, without moving any other keys', async () => {
    const { a } = await cluster.trio()
    const before = keys.map((key) => a.owner(key))
    await cluster.start('d', { seeds: ['a:9000'] })
    cluster.run(1000)
    const newOwners = keys.map((key) => a.owner(key)).filter((owner, i) => owner !== before[i])
    expect(new Set(newOwners)).toEqual(new Set(['d']))
    expect(newOwners.length / keys.length).toBeCloseTo(1 / 4, 1)
  })

  test('returns undefined before the node starts and after it leaves', async () => {
    const a = cluster.make('a')
    const owners = record(a.owner$('job'))
    expect(a.owner('job')).toBeUndefined()
    expect(owners).toEqual([])
    await a.start()
    expect([a.owner('job'), owners]).toEqual(['a', ['a']])
    await a.leave()
    expect([a.owner('job'), owners]).toEqual([undefined, ['a', undefined, 'end']])
  })

  test('has a stream, owner$, that emits the current owner and each change, and completes on stop', async () => {
    const { a, b } = await cluster.trio()
    const key = keys.find((candidate) => a.owner(candidate) === 'b') as string
    const owners = record(a.owner$(key))
    await b.leave()
    cluster.run(5000)
    await a.stop()
    expect(owners).toEqual(['b', a.owner(key) ?? expect.stringMatching(/^[ac]$/), undefined, 'end'])
  })

  test('picks only members with the given role, and skips tools if no role is given', async () => {
    const a = await cluster.start('a', { roles: ['worker'] })
    const b = await cluster.start('b', { seeds: ['a:9000'], roles: ['api', 'worker'] })
    const c = await cluster.start('c', { seeds: ['a:9000'] })
    const tool = await cluster.start('tool', { seeds: ['a:9000'], roles: ['tool'] })
    cluster.run(3000)
    for (const node of [a, b, c, tool]) {
      const ownersFor = (role?: string) => [...new Set(keys.map((key) => node.owner(key, { role })))].sort()
      expect([undefined, 'worker', 'tool', 'other'].map(ownersFor)).toEqual([
        ['a', 'b', 'c'],
        ['a', 'b'],
        ['tool'],
        [undefined],
      ])
      expect([...node.members.values()].map(({ roles }) => roles)).toEqual([
        ['worker'],
        ['api', 'worker'],
        [],
        ['tool'],
      ])
    }
  })

  test("reassigns a draining node's keys to the next name in owners(), on that node as well as its peers", async () => {
    const { a, b, c } = await cluster.trio()
    const successors = keys.map((key) => a.owners(key).find((name) => name !== 'b'))
    const drained = b.drain()
    expect(keys.map((key) => b.owner(key))).toEqual(successors)
    cluster.run(250)
    await drained
    for (const node of [a, c]) expect(keys.map((key) => node.owner(key))).toEqual(successors)
  })

  test('throws if the role is passed as a string instead of in an options object', async () => {
    const a = await cluster.start('a')
    expect(() => a.owner('job', 'worker' as never)).toThrow("must look like { role: 'worker' }")
  })

  test('throws if the key is not a string', async () => {
    const a = await cluster.start('a')
    expect(() => a.owner(undefined as unknown as string)).toThrow(
      'the key in an owner lookup must be a string, not undefined',
    )
  })
})

describe('suspect', () => {
  let cluster: VirtualCluster
  beforeEach(() => {
    cluster = new VirtualCluster()
  })
  afterEach(() => cluster.stop())

  test('probes the peer immediately, but not again while the ack is pending', async () => {
    const sent: string[] = []
    const watch: GossipEnvironment['watch'] = (_node, input, effects) => {
      if (input.kind === 'suspected')
        sent.push(...effects.flatMap((effect) => (effect.kind === 'send' ? [effect.to.host] : [])))
    }
    const a = cluster.make('a', {}, { watch })
    await a.start()
    await cluster.start('b', { seeds: ['a:9000'] })
    cluster.run(3000)
    for (const peer of ['b', 'b', 'nobody']) a.suspect(peer)
    expect(sent).toEqual(['b'])
    cluster.run(1000)
    a.suspect('b')
    expect(sent).toEqual(['b', 'b'])
  })

  test("doesn't mark a responsive peer as failed, no matter how often it's called", async () => {
    const { a } = await cluster.pair()
    const failures = record(a.failures$)
    for (let i = 0; i < 100; i++) {
      a.suspect('b')
      a.suspect('nobody')
      cluster.run(50)
    }
    expect(failures).toEqual([])
  })
})

test('owner returns undefined immediately after a subscriber calls leave', async () => {
  const cluster = new VirtualCluster()
  const a = await cluster.start('a')
  const owners: unknown[] = []
  a.heartbeats$.subscribe(() => {
    owners.push(a.owner('job'))
    void a.leave()
    owners.push(a.owner('job'))
  })
  cluster.run(2000)
  expect(owners).toEqual(['a', undefined])
})

test("owner rereads the peers' state only after it changes", async () => {
  const cluster = new VirtualCluster()
  const { a, b } = await cluster.pair()
  a.owner('job')
  const reads = jest.spyOn(VersionedMap.prototype, 'get')
  const owners = new Set(keys.map((key) => a.owner(key)))
  expect([owners.size, reads.mock.calls.length]).toEqual([2, 0])
  reads.mockRestore()
  void b.leave()
  cluster.run(1000)
  expect(a.owners('job')).toEqual(['a'])
})

test("owner still returns a role's owner after lookups for 100 other roles", () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a', { options: { roles: ['worker'] } })
  cluster.advanceBy(1000)
  const roles = ['worker', ...keys.slice(0, 100), 'worker']
  expect(roles.flatMap((role) => gossip.owner('key', { role }) ?? [])).toEqual([gossip.name, gossip.name])
})
