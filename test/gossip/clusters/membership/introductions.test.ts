import { filter, interval, NEVER, timer } from 'rxjs'
import type { Gossip, Peer } from '../../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

const worker = { roles: ['worker'], zone: 'east' }

const fill = (gossip: Gossip, count: number) => {
  for (const key of hosts(count, 'k')) gossip.set(key, 'x'.repeat(500))
}

/** Records every view that a reader has of a member. */
const viewsOf = (reader: Gossip, name: string) => {
  const views: Peer[] = []
  reader.members$.subscribe((members) => members.has(name) && views.push(members.get(name)!))
  return views
}

const descriptionsIn = (views: readonly Peer[]) => [
  ...new Set(views.map(({ roles, zone }) => `${roles.join()} ${zone}`)),
]

describe('a member has its roles and zone from its first appearance', () => {
  it('when it restarts under its old name with other ones', () => {
    const cluster = new SimulatedCluster({ encode: true })
    const readers = cluster.startMany(hosts(5))
    const { name } = cluster.start('script', { options: worker })
    cluster.advanceBy(4000)
    const { generation } = readers[0]!.peers.get(name)!
    const views = readers.map((reader) => viewsOf(reader, name))
    cluster.crash('script')
    cluster.start('script', { options: { roles: ['tool'], zone: 'west' } })
    cluster.advanceBy(1000)
    for (const seen of views)
      expect(descriptionsIn(seen.filter((view) => view.generation > generation))).toEqual(['tool west'])
  })

  it("when the seed's reply has no room for its entries", () => {
    const cluster = new SimulatedCluster({ options: { limits: { maxMessageBytes: 4096, maxEntryBytes: 1024 } } })
    const workers = cluster.startMany(hosts(6), { options: worker })
    for (const one of workers) fill(one, 8)
    cluster.advanceBy(4000)
    const reader = cluster.prepare('reader')
    const views = workers.map(({ name }) => viewsOf(reader, name))
    cluster.run('reader')
    cluster.advanceBy(1000)
    expect(views.map(descriptionsIn)).toEqual(workers.map(() => ['worker east']))
  })

  it("in its own list, where it's ready exactly when the node is", () => {
    const cluster = new SimulatedCluster()
    cluster.start('seed')
    const gossip = cluster.prepare('b', { options: worker })
    const seen = new Set<string>()
    gossip.members$.pipe(filter(({ size }) => size > 0)).subscribe((members) => {
      const { roles, zone, isReady } = members.get(gossip.name)!
      seen.add(`${roles.join()} ${zone} ${isReady} ${gossip.isReady}`)
    })
    cluster.run('b')
    cluster.advanceBy(4000)
    expect([...seen]).toEqual(['worker east false false', 'worker east true true'])
  })

  it("on a reader that has no room for any of the member's entries", () => {
    const cluster = new SimulatedCluster()
    const reader = cluster.start('reader', { options: { limits: { maxStateBytes: 4096 } } })
    reader.diagnostics$.subscribe()
    const views = viewsOf(reader, 'b:7000')
    const writer = cluster.prepare('b', { options: worker })
    writer.set('page', 'x'.repeat(3000))
    cluster.start('a').set('page', 'x'.repeat(3800))
    cluster.advanceBy(4000)
    cluster.run('b')
    cluster.advanceBy(1000)
    expect(reader.value('b:7000', 'page')).toBeUndefined()
    expect(descriptionsIn(views)).toEqual(['worker east'])
    expect(views.at(-1)?.isReady).toBe(true)
  })
})

describe('a peer counts as ready', () => {
  it('only once the reader has the values that it set before `start`', () => {
    const cluster = new SimulatedCluster({ link: { bytesPerSecond: 1e6 } })
    const readers = cluster.startMany(hosts(3))
    cluster.advanceBy(4000)
    const writer = cluster.prepare('writer')
    fill(writer, 100)
    const counts = new Set<number>()
    for (const reader of readers) {
      reader.peers$
        .pipe(filter((peers) => peers.get('writer:7000')?.isReady === true))
        .subscribe(() => counts.add(reader.entries('writer:7000').size))
    }
    cluster.run('writer')
    cluster.advanceBy(2000)
    expect([...counts]).toEqual([100])
  })

  it('never, on a restarted seed, if its last write is a stand-down', () => {
    const cluster = new SimulatedCluster({ link: { bytesPerSecond: 1e6 } })
    cluster.start('seed', { seeds: ['seed'] })
    const writer = cluster.start('writer')
    cluster.advanceBy(4000)
    fill(writer, 100)
    writer.standDown('maintenance')
    cluster.advanceBy(1000)
    const views = viewsOf(cluster.restart('seed'), writer.name)
    cluster.advanceBy(4000)
    expect(views.filter(({ isReady }) => isReady)).toEqual([])
    expect(views.at(-1)?.standDowns).toEqual(['maintenance'])
  })

  it('only once its stand-down ends, on a reader that has no room for that entry', () => {
    const cluster = new SimulatedCluster()
    const reader = cluster.start('reader', { options: { limits: { maxStateBytes: 4096 } } })
    reader.diagnostics$.subscribe()
    cluster.start('a').set('page', 'x'.repeat(3900))
    cluster.advanceBy(4000)
    const writer = cluster.prepare('b')
    const standDown = writer.standDown('warming up')
    fill(writer, 1)
    const views = viewsOf(reader, 'b:7000')
    cluster.run('b')
    cluster.advanceBy(5000)
    expect(new Set(views.map(({ isReady }) => isReady))).toEqual(new Set([false]))
    standDown.unsubscribe()
    cluster.advanceBy(1000)
    expect(views.at(-1)?.isReady).toBe(true)
  })

  it('only once it has joined, which takes two exchanges in a cluster of this size', () => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 5 } })
    const readers = cluster.startMany(hosts(6))
    cluster.advanceBy(4000)
    const gossip = cluster.prepare('late')
    const seenStatuses = new Set<string>()
    for (const reader of readers) {
      reader.peers$
        .pipe(filter((peers) => peers.get('late:7000')?.isReady === true))
        .subscribe(() => seenStatuses.add(gossip.status))
    }
    cluster.run('late')
    cluster.advanceBy(4000)
    expect([...seenStatuses]).toEqual(['ready'])
  })

  it('in the end, even if it writes faster than the reader can copy [slow]', () => {
    const cluster = new SimulatedCluster({ link: { bytesPerSecond: 50_000 } })
    const reader = cluster.start('reader')
    reader.diagnostics$.subscribe()
    cluster.advanceBy(4000)
    const writer = cluster.prepare('writer')
    writer.diagnostics$.subscribe()
    fill(writer, 200)
    cluster.run('writer')
    interval(5, cluster.time('writer')).subscribe((n) => writer.set(`k${n % 200}`, String(n).padEnd(500)))
    expect(cluster.runUntil(() => reader.peers.get(writer.name)?.isReady === true, 40_000)).toBeDefined()
  })

  it.each([{ maxStateBytes: 1024 }, { maxKeysPerPeer: 20 }])(
    'in the end, on a firewalled reader whose only source has no room for its values (%j)',
    (limits) => {
      const cluster = new SimulatedCluster()
      cluster.start('seed', { options: { limits } }).diagnostics$.subscribe()
      for (const name of ['writer', 'reader']) cluster.network.blockInbound(name)
      const writer = cluster.prepare('writer')
      writer.diagnostics$.subscribe()
      fill(writer, 50)
      cluster.run('writer')
      cluster.advanceBy(5000)
      const reader = cluster.start('reader')
      reader.diagnostics$.subscribe()
      expect(cluster.runUntil(() => reader.peers.get(writer.name)?.isReady === true, 25_000)).toBeDefined()
    },
  )

  it('never, if it is introduced as failed by a node that has none of its entries, and then recovers', () => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
    const [, a, b] = cluster.startMany(['seed', 'a', 'b', 'w'])
    for (const name of cluster.names) cluster.gossip(name).diagnostics$.subscribe()
    cluster.advanceBy(4000)
    const { name, generation } = b.peers.get('w:7000')!
    cluster.crash('w')
    cluster.network.partition(['b'])
    cluster.network.cut('w', 'a')
    const restarted = cluster.prepare('w')
    restarted.diagnostics$.subscribe()
    restarted.delayReady('database', NEVER)
    a.membership$
      .pipe(filter(({ kind }) => kind === 'restarted'))
      .subscribe(() => cluster.network.partition(['a'], ['b']))
    const views = viewsOf(b, name)
    cluster.run('w')
    cluster.advanceBy(15_000)
    cluster.network.heal()
    cluster.network.partition(['a', 'b'])
    cluster.advanceBy(10_000)
    cluster.network.heal()
    cluster.advanceBy(8000)
    const states = views.filter((view) => view.generation > generation).map((view) => `${view.status} ${view.isReady}`)
    expect(new Set(states)).toEqual(new Set(['failed false', 'alive false']))
  })

  it('on an observer once its full source has heard that it has started', () => {
    const cluster = new SimulatedCluster()
    cluster.start('source', { options: { limits: { maxStateBytes: 1024 } } }).diagnostics$.subscribe()
    const observer = cluster.start('observer', { options: { observer: true } })
    const writer = cluster.prepare('writer')
    writer.delayReady('work', timer(6000, cluster.time('writer')))
    fill(writer, 50)
    cluster.run('writer')
    cluster.advanceBy(5000)
    expect(observer.peers.get(writer.name)?.isReady).toBe(false)
    cluster.advanceBy(4000)
    expect(observer.peers.get(writer.name)?.isReady).toBe(true)
  })

  it('never in its own list, if it drains before `start`', () => {
    const cluster = new SimulatedCluster()
    const gossip = cluster.prepare('a', { options: worker })
    void gossip.drain()
    const views = viewsOf(gossip, 'a:7000')
    cluster.run('a')
    expect(new Set(views.map(({ isReady }) => isReady))).toEqual(new Set([false]))
  })

  it('on an observer whose source has no room for all its values', () => {
    const cluster = new SimulatedCluster()
    const source = cluster.start('source', { options: { limits: { maxKeysPerPeer: 10 } } })
    source.diagnostics$.subscribe()
    const writer = cluster.prepare('writer')
    fill(writer, 50)
    cluster.run('writer')
    cluster.advanceBy(5000)
    const observer = cluster.start('observer', { seeds: ['source'], options: { observer: true } })
    cluster.advanceBy(2000)
    expect([source, observer].map(({ peers }) => peers.get(writer.name)?.isReady)).toEqual([true, true])
  })
})

test('a node refuses to start if its roles and zone are too long for its messages', () => {
  const limits = { maxMessageBytes: 1024, maxEntryBytes: 128 }
  const start = (zone: string) => () => new SimulatedCluster().start('a', { options: { limits, zone } })
  expect(start('eu-central-1a')).not.toThrow()
  expect(start('x'.repeat(255))).toThrow(
    '"limits.maxMessageBytes" (1024) is too small to fit the cluster and node names, roles and zone',
  )
})

test('a node that moves and can only dial its seed joins as soon as its name is free, and suspects nobody', () => {
  const cluster = new SimulatedCluster()
  const [, ...firewalled] = hosts(8)
  for (const name of hosts(8)) cluster.start(name, { options: { name } }).diagnostics$.subscribe()
  cluster.advanceBy(4000)
  for (const name of firewalled) cluster.network.blockInbound(name)
  cluster.crash('n5')
  const gossip = cluster.start('moved', { seeds: ['n0'], options: { name: 'n5' } })
  const failed: string[] = []
  gossip.diagnostics$.subscribe()
  gossip.failures$.subscribe(({ peer }) => failed.push(peer))
  cluster.advanceBy(100)
  expect(cluster.node('moved').isNameContested).toBe(true)
  cluster.runUntil(() => !cluster.node('moved').isNameContested, 10_000, 10)
  cluster.advanceBy(100)
  expect(gossip.status).toBe('ready')
  cluster.advanceBy(5000)
  expect(failed).toEqual([])
})
