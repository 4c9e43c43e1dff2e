import { clusterFeed, type Gossip, LifecycleError } from 'grapevine-rx'
import { createPresence, type Presence, type PresenceOptions } from 'grapevine-rx/presence'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { filter, map } from 'rxjs'
import { applyMessage, emptyState } from '../../../src/integrations/angular/feed-state.js'
import { countPerTurn } from '../../support/turns.js'
import { idsOf, record } from './support.js'

const startThree = (options: PresenceOptions = {}, seed = 1) => {
  const cluster = new SimulatedCluster({ seed })
  const nodes = cluster.startMany(['a', 'b', 'c'])
  const [a, b, c] = nodes.map((node) => createPresence(node, options)) as [Presence, Presence, Presence]
  cluster.advanceBy(3000)
  return { cluster, a, b, c }
}

const trackMany = (presence: Presence, count: number) =>
  Array.from({ length: count }, (_, i) => presence.track('room', `user-${i}`, {}))

/** Records who comes online and who goes offline from now on. */
const announcements = (presence: Presence): string[] => {
  const told = record(
    presence.changes$('room').pipe(
      filter((change) => (change.kind === 'joined' ? change.isFirst : change.kind === 'left' && change.isLast)),
      map(({ kind, id }) => `${kind} ${id}`),
    ),
  )
  told.length = 0
  return told
}

describe.each([1, 2, 3])("users who have already left aren't announced as joining (seed %i)", (seed) => {
  test('after a partition heals [slow]', () => {
    const { cluster, a, c } = startThree({}, seed)
    const gone = trackMany(c, 300)
    c.track('room', 'ada', {})
    cluster.advanceBy(1000)
    cluster.network.partition(['c'])
    cluster.advanceBy(2000)
    for (const entry of gone) entry.unsubscribe()
    cluster.advanceBy(13_000)
    const told = announcements(a)
    cluster.network.heal()
    cluster.advanceBy(10_000)
    expect(told).toEqual(['joined ada'])
  })

  test('when a paused node resumes, and users who stayed remain listed', () => {
    const { cluster, a, c } = startThree({}, seed)
    c.track('room', 'ada', {})
    cluster.advanceBy(1000)
    const told = announcements(a)
    cluster.pause('a')
    const bob = c.track('room', 'bob', {})
    cluster.advanceBy(1000)
    bob.unsubscribe()
    c.track('room', 'cem', {})
    cluster.advanceBy(15_000)
    cluster.resume('a')
    cluster.advanceBy(5000)
    expect(told).toEqual(['joined cem'])
  })

  test('on a node that joins through a member with a stale copy', () => {
    const { cluster, c } = startThree({}, seed)
    const bob = c.track('room', 'bob', {})
    c.track('room', 'ada', {})
    cluster.advanceBy(1000)
    for (const name of ['a', 'b']) cluster.network.cut(name, 'c')
    bob.unsubscribe()
    const told = announcements(createPresence(cluster.start('d')))
    cluster.advanceBy(3000)
    expect(told).toEqual(['joined ada'])
  })
})

test('a new node lists the entries of a peer that it can only reach indirectly', () => {
  const { cluster, c } = startThree()
  c.track('room', 'ada', {})
  cluster.advanceBy(1000)
  cluster.network.cut('d', 'c')
  const lists = record(createPresence(cluster.start('d')).list$('room'))
  cluster.advanceBy(3500)
  expect(lists.map(idsOf)).toEqual([['ada']])
})

test("a new node's first list includes a peer's first entry, even if the seed hasn't received it", () => {
  const { cluster, c } = startThree()
  for (const name of ['a', 'b']) cluster.network.cut(name, 'c')
  c.track('room', 'ada', {})
  const lists = record(createPresence(cluster.start('d')).list$('room'))
  cluster.advanceBy(2000)
  expect(lists.map(idsOf)).toEqual([['ada']])
})

test("ready() waits for a silent peer until it's declared failed, and rejects after close() [slow]", async () => {
  const { cluster, b, c } = startThree()
  b.track('room', 'ada', {})
  c.track('room', 'bob', {})
  cluster.advanceBy(1000)
  cluster.pause('c')
  const d = cluster.start('d')
  const presence = createPresence(d)
  const atReady = presence.ready().then(() => [d.peers.get('c:7000')?.status, idsOf(presence.list('room'))])
  await cluster.advanceByAsync(15_000)
  expect(await atReady).toEqual(['failed', ['ada']])

  const early = createPresence(cluster.prepare('e'))
  await early.close()
  await expect(early.ready()).rejects.toThrow(LifecycleError)
})

test('a peer with too many entries delays list$, but only until its replication lag is reported [slow]', () => {
  const { cluster, b, c } = startThree()
  b.track('room', 'ada', {})
  trackMany(c, 50)
  cluster.advanceBy(1000)
  const lists = record(
    createPresence(cluster.start('d', { options: { limits: { maxKeysPerPeer: 10 } } })).list$('room'),
  )
  cluster.advanceBy(25_000)
  expect(lists.map(idsOf)).toEqual([['ada']])
})

describe('a new node lists the entries of a peer whose port is blocked', () => {
  const listsOfNewNode = (size: number, mode: 'reject' | 'drop') => {
    const cluster = new SimulatedCluster()
    const nodes = cluster.startMany(Array.from({ length: size }, (_, i) => `n${i}`))
    createPresence(nodes[2]!).track('room', 'bob', {})
    cluster.advanceBy(3000)
    cluster.network.blockInbound('n2', mode)
    const lists = record(createPresence(cluster.start('new', { seeds: ['n0'] })).list$('room'))
    cluster.runUntil(() => lists.length > 0, 15_000, 100)
    return lists.map(idsOf)
  }

  test('in a small cluster', () => {
    expect(listsOfNewNode(3, 'reject')).toEqual([['bob']])
  })

  test('in a cluster so large that the peer only gossips with a few partners [slow]', () => {
    expect(listsOfNewNode(30, 'drop')).toEqual([['bob']])
  })
})

test("a peer that's unreachable in both directions delays list$, but only until its replication lag is reported [slow]", () => {
  const { cluster, b, c } = startThree()
  b.track('room', 'ada', {})
  c.track('room', 'bob', {})
  cluster.advanceBy(1000)
  cluster.network.blockInbound('c', 'reject')
  const d = cluster.start('d')
  cluster.network.blockInbound('d', 'reject')
  const lists = record(createPresence(d).list$('room'))
  const diagnostics = record(d.diagnostics$)
  cluster.advanceBy(22_000)
  expect(lists.map(idsOf)).toEqual([['ada']])
  expect(diagnostics).toContainEqual(expect.objectContaining({ kind: 'replication-lag', peer: 'c:7000' }))
})

test("an observer lists the members' entries", () => {
  const { cluster, c } = startThree()
  c.track('room', 'ada', {})
  const observer = createPresence(cluster.start('d', { seeds: ['a'], options: { observer: true } }), { graceMs: 1000 })
  cluster.advanceBy(3000)
  expect(record(observer.list$('room')).map(idsOf)).toEqual([['ada']])
  cluster.leave('c')
  cluster.advanceBy(5000)
  expect(observer.list('room').size).toBe(0)
})

test("a peer's 2,500 entries leave and rejoin in chunks of 1,000, but list$ emits only complete lists [slow]", () => {
  const { cluster, a, c } = startThree()
  trackMany(c, 2500)
  cluster.advanceBy(3000)
  const lists = record(a.list$('room'))
  const sizes = record(a.changes$('room').pipe(map(() => a.list('room').size)))
  cluster.network.partition(['c'])
  cluster.advanceBy(15_000)
  cluster.network.heal()
  cluster.advanceBy(10_000)
  expect(lists.map(({ size }) => size)).toEqual([2500, 0, 2500])
  expect(sizes.filter((size, i) => size !== sizes[i - 1])).toEqual([2500, 1500, 500, 0, 1000, 2000, 2500])
})

test('a late subscriber gets the current entries 1,000 per turn, then any changes made meanwhile [slow]', async () => {
  const { cluster, c } = startThree()
  trackMany(c, 2500)
  const turns = countPerTurn(c.changes$('room'))
  const changes = record(c.changes$('room'))
  const later = record(c.changes$('room', { skipCurrent: true }))
  c.track('room', 'newcomer', {})
  expect([changes.length, later.length]).toEqual([1000, 1])
  await cluster.advanceByAsync(10)
  expect([turns, changes.at(-1)]).toEqual([[1000, 1000, 501], later[0]])
})

describe('with graceMs,', () => {
  const grace = { graceMs: 5000 }

  test.each(['leave', 'crash'] as const)(
    "entries get the full grace period after a peer's %s, even if gossip forgets the peer sooner",
    (end) => {
      const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 10_000 } } })
      const [a, b] = cluster.startMany(['a', 'b']).map((node) => createPresence(node, { graceMs: 60_000 }))
      b!.track('room', 'ada', {})
      cluster.advanceBy(3000)
      const kinds = record(a!.changes$('room').pipe(map(({ kind }) => kind)))
      cluster[end]('b')
      cluster.advanceBy(59_000)
      expect([cluster.gossip('a').peers.size, kinds]).toEqual([0, ['joined']])
      cluster.advanceBy(10_000)
      expect(kinds).toEqual(['joined', 'left'])
    },
  )

  test("a peer's entries stay listed if it returns in time, even if gossip has forgotten it [slow]", () => {
    const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 10_000 } } })
    const [a, b] = cluster.startMany(['a', 'b']).map((node) => createPresence(node, { graceMs: 60_000 }))
    b!.track('room', 'ada', {})
    cluster.advanceBy(3000)
    const kinds = record(a!.changes$('room').pipe(map(({ kind }) => kind)))
    cluster.pause('b')
    cluster.advanceBy(30_000)
    expect(cluster.gossip('a').peers.size).toBe(0)
    cluster.resume('b')
    cluster.advanceBy(60_000)
    expect(kinds).toEqual(['joined'])
  })

  test("a clock jump doesn't shorten an entry's grace period", () => {
    const { cluster, a, c } = startThree(grace)
    a.track('lobby', 'eve', {}).unsubscribe()
    cluster.advanceBy(1000)
    cluster.time('a').step(86_400_000)
    cluster.advanceBy(3000)
    expect(c.list('lobby').has('eve')).toBe(true)
    cluster.advanceBy(1500)
    expect(c.list('lobby').has('eve')).toBe(false)
  })

  test('an unsubscribed entry is removed when its grace period ends, even on a node that started in the meantime', () => {
    const { cluster, a, c } = startThree(grace)
    c.track('room', 'ada', {}).unsubscribe()
    cluster.advanceBy(2000)
    const d = createPresence(cluster.start('d'), grace)
    cluster.advanceBy(2900)
    expect([a, c, d].map((presence) => presence.list('room').size)).toEqual([1, 1, 1])
    cluster.advanceBy(200)
    expect([a, c, d].map((presence) => presence.list('room').size)).toEqual([0, 0, 0])
  })

  test("a failed peer's entries stay listed if it recovers in time", () => {
    const { cluster, a, c } = startThree(grace)
    c.track('room', 'ada', {})
    cluster.advanceBy(1000)
    const changes = record(a.changes$('room'))
    cluster.pause('c')
    expect(cluster.runUntil(() => cluster.gossip('a').peers.get('c:7000')?.status === 'failed', 15_000)).toBeDefined()
    cluster.resume('c')
    cluster.advanceBy(15_000)
    expect(changes.map(({ kind }) => kind)).toEqual(['joined'])
  })

  describe.each([
    [
      'leaves',
      (cluster: SimulatedCluster) => {
        cluster.leave('c')
        cluster.advanceBy(500)
        return cluster.start('d')
      },
    ],
    [
      'crashes',
      (cluster: SimulatedCluster) => {
        cluster.crash('c')
        return cluster.start('d')
      },
    ],
    ['restarts with the same name', (cluster: SimulatedCluster) => cluster.restart('c')],
  ])('when a server %s,', (_, replace) => {
    test('a user who reconnects stays listed on peers, on the new server and in browsers', () => {
      const { cluster, a, b, c } = startThree(grace)
      c.track('room', 'ada', {})
      c.track('room', 'bob', {})
      cluster.advanceBy(1000)
      let page = emptyState
      let shown = [] as string[]
      const connect = (node: Gossip, from: Presence) =>
        clusterFeed(node, { presence: { from, url: '/?topic=room', allow: () => true, select: 'all' } }).subscribe(
          (message) => {
            page = applyMessage(page, message, cluster.now())
            const ids = [...(page.presence.get('room')?.keys() ?? [])].join()
            if (ids !== shown.at(-1)) shown = [...shown, ids]
          },
        )
      connect(cluster.gossip('c'), c)
      const told = announcements(a)

      const node = replace(cluster)
      const fresh = createPresence(node, grace)
      const lists = record(fresh.list$('room'))
      connect(node, fresh)
      fresh.track('room', 'cem', {})
      cluster.advanceBy(4000)
      b.track('room', 'ada', {})
      cluster.advanceBy(15_000)

      expect(told).toEqual(['joined cem', 'left bob'])
      expect(lists.map(idsOf)).toEqual([['ada', 'cem']])
      expect(shown).toEqual(['ada,bob', 'ada,bob,cem', 'ada,cem'])
      expect(fresh.list('room')).toEqual(a.list('room'))
    })
  })

  test("a starting server doesn't announce a user as offline if their new entry is on a slower peer", () => {
    const { cluster, b, c } = startThree(grace)
    c.track('room', 'ada', {}).unsubscribe()
    b.track('room', 'ada', {})
    cluster.advanceBy(4500)
    cluster.network.setLink('d', 'b', { latencyMs: 300 })
    const told = announcements(createPresence(cluster.start('d'), grace))
    cluster.advanceBy(4000)
    expect(told).toEqual(['joined ada'])
  })

  test('a new server emits its first list promptly if no other server has recently gone away', () => {
    const { cluster, c } = startThree(grace)
    c.track('room', 'ada', {})
    cluster.advanceBy(1000)
    const lists = record(createPresence(cluster.start('d'), grace).list$('room'))
    cluster.advanceBy(300)
    expect(lists.map(idsOf)).toEqual([['ada']])
  })
})

test.each([
  { graceMs: 3000, latencyMs: 1 },
  { graceMs: 200, latencyMs: 300 },
])(
  'a user who has switched servers stays listed if the $graceMs ms grace period ends while the node is paused',
  ({ graceMs, latencyMs }) => {
    const { cluster, a, b, c } = startThree({ graceMs })
    c.track('room', 'ada', {})
    cluster.advanceBy(500)
    const told = announcements(a)
    cluster.leave('c')
    cluster.runUntil(() => cluster.gossip('a').peers.get('c:7000')?.status === 'left', 5000, 10)
    cluster.network.setLink('a', 'b', { latencyMs })
    cluster.pause('a')
    b.track('room', 'ada', {})
    cluster.advanceBy(6000)
    cluster.resume('a')
    cluster.advanceBy(4000)
    expect([told, a.list('room').size]).toEqual([[], 1])
  },
)
