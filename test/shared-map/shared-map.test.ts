import * as t from 'io-ts'
import { ConfigError, LifecycleError, UnknownKeyError, ValueError } from '../../src/index.js'
import { createSharedMap, ReplicationError, type SharedMapChange } from '../../src/shared-map/index.js'
import { Publication } from '../../src/shared-map/publication.js'
import { contentOf, MapCluster } from './support.js'

let cluster: MapCluster
beforeEach(() => {
  cluster = new MapCluster({ link: { latencyMs: 5 } })
})

describe('a shared map', () => {
  it('shows writes, deletions and expiries of any node on all nodes, as values and as changes', () => {
    const [a, b] = cluster.joinAll('a', 'b')
    const [changes, values]: [SharedMapChange[], unknown[]] = [[], []]
    b.changes$.subscribe((change) => changes.push(change))
    b.value$('x').subscribe((value) => values.push(value))
    const writes = [
      () => a.set('x', { n: 1 }),
      () => a.set('x', { n: 1 }),
      () => b.set('x', null),
      () => a.delete('x'),
      () => a.set('y', 3, { ttlMs: 700 }),
    ]
    for (const write of writes) {
      write()
      cluster.advanceBy(500)
    }
    expect(contentOf(b)).toEqual({ y: 3 })
    cluster.advanceBy(200)
    expect(changes).toEqual([
      { kind: 'set', key: 'x', value: { n: 1 } },
      { kind: 'set', key: 'x', value: null, previous: { n: 1 } },
      { kind: 'deleted', key: 'x', previous: null },
      { kind: 'set', key: 'y', value: 3 },
      { kind: 'expired', key: 'y', previous: 3 },
    ])
    expect(values).toEqual([undefined, { n: 1 }, null, undefined])
    expect([a.get('y'), cluster.gossip('b').entries('a:7000').size]).toEqual([undefined, 0])
  })

  it('delivers a write of a subscriber after its cause, to all subscribers', () => {
    const [a] = cluster.joinAll('a')
    const seen: unknown[] = []
    a.changes$.subscribe(({ value }) => value === 1 && a.set('x', 2))
    a.changes$.subscribe(({ value }) => seen.push(value))
    a.set('x', 1)
    expect([seen, a.get('x')]).toEqual([[1, 2], 2])
  })

  it('picks the same winner everywhere for two writes in the same millisecond', () => {
    const [a, b] = cluster.joinAll('a', 'b')
    a.set('x', 'of a')
    b.set('x', 'of b')
    cluster.advanceBy(1000)
    expect([a.get('x'), cluster.publishedCopies()]).toEqual([b.get('x'), 1])
  })

  it('reports a write from a clock that is a year ahead once, and lets later writes replace it', () => {
    const a = cluster.join('a')
    const b = cluster.join('b', {}, { clockOffsetMs: 365 * 86_400_000 })
    b.set('x', 'future')
    b.set('y', 'future')
    cluster.until(() => a.get('y') === 'future')
    a.set('x', 'present')
    cluster.until(() => b.get('x') === 'present')
    expect(cluster.reported('clock-ahead')).toMatchObject([{ node: 'a', peer: 'b:7000', key: 'x' }])
  })

  it('refuses invalid writes with typed errors, and keeps its content', () => {
    const a = cluster.join('a', { schema: { n: t.number, any: t.unknown } })
    a.set('n', 1)
    expect(() => a.set('n', 'one')).toThrow(ValueError)
    expect(() => a.set('n', 2, { ttlMs: 0 })).toThrow(ValueError)
    expect(() => a.set('any', undefined as never)).toThrow(ValueError)
    expect(() => a.set('any', { at: new Date(0) } as never)).toThrow(
      /^cannot set "any" in the shared map "flags": the value\.at is not a plain object; .* convert a Date/,
    )
    expect(() => a.set('any', 'x'.repeat(9000))).toThrow(/maxEntryBytes/)
    for (const call of [() => a.get('m'), () => a.delete('m'), () => a.value$('m')])
      expect(call).toThrow(UnknownKeyError)
    expect(() => createSharedMap(cluster.gossip('a'), 'flags')).toThrow(/has a shared map "flags" already/)
    expect(() => createSharedMap(cluster.gossip('a'), 'a/b')).toThrow(ConfigError)
    expect(() => createSharedMap(cluster.gossip('a'), 'other', { file: '' })).toThrow(/option "file"/)
    expect(() => createSharedMap(cluster.gossip('a'), 'other', { schema: { n: Number } as never })).toThrow(
      /option "schema"/,
    )
    expect(contentOf(a)).toEqual({ n: 1 })
  })

  it('hides and reports a value that does not fit its schema, and still passes it on', () => {
    cluster.join('writer').set('x', 'text')
    const strict = cluster.join('strict', { schema: t.number })
    cluster.advanceBy(1000)
    cluster.retire('writer')
    expect([contentOf(strict), contentOf(cluster.join('new'))]).toEqual([{}, { x: 'text' }])
    expect(cluster.reported('value-refused')).toMatchObject([{ node: 'strict', key: 'x' }])
  })

  it('completes its streams, ignores writes and rejects what waits when the node stops', async () => {
    const a = cluster.open('a', {}, { seeds: ['nobody'] })
    const complete = jest.fn()
    a.value$('x').subscribe({ complete })
    a.changes$.subscribe({ complete })
    const waiting = Promise.allSettled([a.ready(), a.replicated({ peers: 1 })])
    cluster.crash('a')
    a.set('x', 1)
    const rejection = { status: 'rejected', reason: expect.any(LifecycleError) as unknown }
    expect(await waiting).toEqual([rejection, rejection])
    expect([complete.mock.calls.length, a.get('x'), cluster.reported('stopped').length]).toEqual([2, undefined, 1])
  })
})

describe('the entries of a shared map', () => {
  it('survive a deploy in which each old node leaves as soon as a new one is ready', () => {
    const [a] = cluster.joinAll('old0', 'old1')
    a.set('gone', 1)
    a.delete('gone')
    for (const i of [0, 1]) {
      cluster.join(`new${i}`)
      cluster.map(`old${i}`).set(`last write ${i}`, i)
      cluster.retire(`old${i}`)
    }
    expect(contentOf(cluster.join('later'))).toEqual({ 'last write 0': 0, 'last write 1': 1 })
    cluster.advanceBy(3000)
    expect(cluster.publishedCopies()).toBe(3)
  })

  it('are handed over by a leaving node although its first messages are lost', () => {
    const [a, b] = cluster.joinAll('a', 'b')
    cluster.network.partition(['a'], ['b'])
    a.set('x', 1)
    cluster.leave('a')
    cluster.advanceBy(1000)
    cluster.network.heal()
    cluster.until(() => !cluster.names.includes('a'))
    expect(b.get('x')).toBe(1)
  })

  it('are complete on a node that becomes ready just after their writer has failed', () => {
    const [a] = cluster.joinAll('a', 'b')
    a.set('x', 1)
    cluster.advanceBy(1000)
    cluster.crash('a')
    cluster.until(() => cluster.gossip('b').peers.get('a:7000')?.status === 'failed')
    expect(cluster.join('c').get('x')).toBe(1)
  })

  it.each(['b', 'c', 'd'])('are published again by %s if no other survivor has seen them', (witness) => {
    const [a] = cluster.joinAll('a', 'b', 'c', 'd')
    const others = ['b', 'c', 'd'].filter((name) => name !== witness)
    cluster.network.partition(['a', witness], others)
    a.set('x', 1)
    cluster.advanceBy(300)
    cluster.restart('a')
    cluster.advanceBy(300)
    cluster.network.heal()
    cluster.until(() => others.every((name) => cluster.map(name).get('x') === 1))
  })

  it('are handed over by their only witness if it leaves just after their writer has restarted', () => {
    const [a, , c] = cluster.joinAll('a', 'b', 'c')
    cluster.network.partition(['a', 'b'], ['c'])
    a.set('x', 1)
    cluster.advanceBy(300)
    let hasRestarted = false
    cluster.gossip('b').membership$.subscribe(({ kind }) => (hasRestarted ||= kind === 'restarted'))
    cluster.restart('a')
    cluster.until(() => hasRestarted)
    cluster.network.heal()
    cluster.retire('b')
    expect(c.get('x')).toBe(1)
  })

  it('reach a map that is created after their writer has left', () => {
    const [a] = cluster.joinAll('a')
    const late = cluster.start('late')
    a.set('x', 1)
    cluster.advanceBy(2000)
    cluster.retire('a')
    const map = createSharedMap(late, 'flags')
    expect([map.isReady, map.get('x')]).toEqual([true, 1])
  })

  it('stay readable on a node that has no room to take them over, which reports it', () => {
    const a = cluster.join('a')
    const b = cluster.join('b', {}, { options: { limits: { maxKeysPerPeer: 4 } } })
    for (const key of 'xy') cluster.gossip('b').set(key, 0)
    for (const key of 'xy') a.set(key, 1)
    cluster.advanceBy(1000)
    cluster.retire('a')
    cluster.advanceBy(1000)
    expect([contentOf(b), cluster.reported('map-full').length]).toEqual([{ x: 1, y: 1 }, 1])
  })
})

describe('replicated()', () => {
  it('resolves with the number of peers that have the map, once all of them hold the writes', async () => {
    const [a, b, c] = cluster.joinAll('a', 'b', 'c')
    cluster.start('without-map')
    a.set('x', 1)
    expect(await cluster.settle(a.replicated())).toBe(2)
    expect([b.get('x'), c.get('x')]).toEqual([1, 1])
  })

  it.each([
    ['its writer', { peers: 1 }, ['a']],
    ['all nodes but the slowest', {}, ['a', 'b']],
  ])('lets a write survive the crash of %s', async (_, options, crashing) => {
    const [a, , c] = cluster.joinAll('a', 'b', 'c')
    cluster.network.setLinks({ latencyMs: 50 })
    for (const name of ['a', 'b']) cluster.network.setLink(name, 'c', { loss: 1 })
    a.set('x', 1)
    cluster.scheduler.schedule(() => cluster.network.heal(), 1000)
    await cluster.settle(a.replicated(options))
    const holders = ['b', 'c'].filter((name) => cluster.map(name).get('x') === 1)
    expect(holders.filter((name) => !crashing.includes(name))).toHaveLength(1)
    for (const name of crashing) cluster.crash(name)
    cluster.until(() => c.get('x') === 1)
    expect(cluster.join('later').get('x')).toBe(1)
  })

  it('does not count a peer that drains', async () => {
    const [a] = cluster.joinAll('a', 'b', 'c')
    await cluster.settle(cluster.gossip('c').drain())
    a.set('x', 1)
    expect(await cluster.settle(a.replicated())).toBe(1)
  })

  it('does not count a peer that has confirmed and then leaves', async () => {
    const [a] = cluster.joinAll('a', 'b', 'c')
    cluster.pause('c')
    a.set('x', 1)
    const outcome = a.replicated({ peers: 1, timeoutMs: 3000 }).catch((cause: unknown) => cause)
    void cluster.gossip('b').drain()
    cluster.scheduler.schedule(() => cluster.leave('b'), 1000)
    expect(await cluster.settle(outcome)).toBeInstanceOf(ReplicationError)
  })

  it('rejects after the timeout if too few peers confirm, and says how many did', async () => {
    const [a] = cluster.joinAll('a', 'b', 'c')
    await cluster.settle(a.replicated())
    cluster.pause('c')
    a.set('x', 1)
    expect(await cluster.settle(a.replicated({ peers: 1 }))).toBe(1)
    const error: unknown = await cluster
      .settle(a.replicated({ peers: 2, timeoutMs: 500 }))
      .catch((cause: unknown) => cause)
    expect(error).toBeInstanceOf(ReplicationError)
    expect(String(error)).toContain('1 of 2 peers hold them after 500 ms')
  })

  it('resolves with 0 on a node that is alone, and refuses invalid options', async () => {
    const a = cluster.join('a')
    expect(await a.replicated()).toBe(0)
    await expect(a.replicated({ peers: -1 })).rejects.toThrow(ValueError)
    await expect(a.replicated({ timeoutMs: NaN })).rejects.toThrow(ValueError)
  })

  it('relies on a checksum in which the changes of two keys do not cancel out', () => {
    const [before, after] = [{ stamp: 1_767_225_600_000_000 }, { stamp: 1_767_225_600_001_000 }]
    const changes = Array.from({ length: 2000 }, () => {
      const [publication, key] = [new Publication(), `session-${cluster.random().toString(36).slice(2, 10)}`]
      publication.put(key, before)
      const { checksum } = publication
      publication.put(key, after)
      return (publication.checksum - checksum) >>> 0
    })
    const opposites = new Set(changes.map((change) => -change >>> 0))
    expect(changes.filter((change) => opposites.has(change))).toHaveLength(0)
  })

  it('gets no ack for a summary that arrives before one of its entries', () => {
    const [a] = cluster.joinAll('a', 'b')
    a.set('x', 1)
    a.replicated().catch(() => undefined)
    const space = cluster.gossip('a').namespace('shared-map:flags')
    const entry = space.get('=x')!
    space.delete('=x')
    cluster.advanceBy(1000)
    expect(space.value('b:7000', 'ack/a:7000')).toBeUndefined()
    space.set('=x', entry)
    cluster.until(() => space.value('b:7000', 'ack/a:7000') !== undefined)
  })
})
