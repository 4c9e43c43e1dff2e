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

  test('the order of the names does not matter', () => {
    fc.assert(
      fc.property(fc.string(), names, (key, some) => {
        expect(highestScoring(key, [...some].reverse())).toBe(highestScoring(key, some))
      }),
    )
  })

  test('each name of the ranking has the highest score once the names before it are removed', () => {
    fc.assert(
      fc.property(fc.string(), names, (key, some) => {
        const ranked = rankedByScore(key, some)
        expect(some.map((_, rank) => highestScoring(key, ranked.slice(rank)))).toEqual(ranked)
      }),
    )
  })

  test('each name gets its share, and the keys of a removed name spread over all others', () => {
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

  test('the scores are part of the protocol: every version must find the same owner', () => {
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

  test('all nodes give the same answer, and each owns some keys', async () => {
    const { a, b, c } = await cluster.trio()
    const owners = keys.map((key) => a.owner(key))
    expect(new Set(owners)).toEqual(new Set(['a', 'b', 'c']))
    for (const other of [b, c]) expect(keys.map((key) => other.owner(key))).toEqual(owners)
  })

  test('the keys of a node that leaves or fails go to the others, and no other key moves', async () => {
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

  test('a node that joins takes over its share of the keys, and no other key moves', async () => {
    const { a } = await cluster.trio()
    const before = keys.map((key) => a.owner(key))
    await cluster.start('d', { seeds: ['a:9000'] })
    cluster.run(1000)
    const newOwners = keys.map((key) => a.owner(key)).filter((owner, i) => owner !== before[i])
    expect(new Set(newOwners)).toEqual(new Set(['d']))
    expect(newOwners.length / keys.length).toBeCloseTo(1 / 4, 1)
  })

  test('a node that does not take part knows no owner', async () => {
    const a = cluster.make('a')
    const owners = record(a.owner$('job'))
    expect(a.owner('job')).toBeUndefined()
    expect(owners).toEqual([])
    await a.start()
    expect([a.owner('job'), owners]).toEqual(['a', ['a']])
    await a.leave()
    expect([a.owner('job'), owners]).toEqual([undefined, ['a', undefined, 'end']])
  })

  test('owner$ emits the current owner, then each change, and completes on stop', async () => {
    const { a, b } = await cluster.trio()
    const key = keys.find((candidate) => a.owner(candidate) === 'b') as string
    const owners = record(a.owner$(key))
    await b.leave()
    cluster.run(5000)
    await a.stop()
    expect(owners).toEqual(['b', a.owner(key) ?? expect.stringMatching(/^[ac]$/), undefined, 'end'])
  })

  test('all nodes choose the owner for a role among the members with that role, and never choose a tool without a role', async () => {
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

  test('a draining node gives its keys to the next in owners, and still names their owner', async () => {
    const { a, b, c } = await cluster.trio()
    const successors = keys.map((key) => a.owners(key).find((name) => name !== 'b'))
    const drained = b.drain()
    expect(keys.map((key) => b.owner(key))).toEqual(successors)
    cluster.run(250)
    await drained
    for (const node of [a, c]) expect(keys.map((key) => node.owner(key))).toEqual(successors)
  })

  test('throws if the role is given without its options object', async () => {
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

  test('probes the peer at once, and not again while the ack is pending', async () => {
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

  test('a peer that answers stays alive, however often it is reported', async () => {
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

test('owner returns undefined directly after a subscriber has called leave', async () => {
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

test('owner reads the state of the peers again only after they have changed', async () => {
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

test('a role keeps its owner after calls about 100 other roles', () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a', { options: { roles: ['worker'] } })
  cluster.advanceBy(1000)
  const roles = ['worker', ...keys.slice(0, 100), 'worker']
  expect(roles.flatMap((role) => gossip.owner('key', { role }) ?? [])).toEqual([gossip.name, gossip.name])
})
