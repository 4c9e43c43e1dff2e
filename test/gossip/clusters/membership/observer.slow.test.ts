import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

/**
 * Creates a cluster with an observer, and records the membership events and diagnostics that the members emit from then
 * on.
 */
const watched = (size: number, options = {}) => {
  const cluster = new SimulatedCluster({ seed: 3, encode: true, settings: options })
  const names = Array.from({ length: size }, (_, i) => `n${i}`)
  const members = cluster.startMany(names)
  members.forEach((member, i) => member.set('load', i))
  cluster.advanceBy(10_000)
  const noticed: unknown[] = []
  for (const member of members) {
    member.membership$.subscribe((event) => noticed.push(event))
    member.diagnostics$.subscribe((diagnostic) => noticed.push(diagnostic))
  }
  const observer = cluster.start('observer', { seeds: ['n0'], options: { observer: true } })
  return { cluster, names, members, noticed, observer }
}

describe('an observer', () => {
  it.each([1, 5, 40])('knows all %i members and their values within 100 ms of starting', (size) => {
    const { cluster, observer, names } = watched(size)
    cluster.advanceBy(100)
    expect(observer.status).toBe('ready')
    expect([...observer.members.values()].map(({ name, status }) => [name, status]).sort()).toEqual(
      names.map((name) => [`${name}:7000`, 'alive']).sort(),
    )
    expect(observer.value('n0:7000', 'load')).toBe(0)
  })

  it('sees writes, and stays invisible to members when it writes, leaves or crashes', () => {
    const { cluster, members, observer, noticed } = watched(20)
    cluster.advanceBy(10_000)
    members[7]?.set('load', 'changed')
    observer.set('load', 'mine')
    cluster.advanceBy(3000)
    expect(observer.value('n7:7000', 'load')).toBe('changed')
    const second = cluster.start('second', { seeds: ['n1'], options: { observer: true } })
    cluster.advanceBy(3000)
    expect(second.members.size).toBe(20)
    cluster.leave('observer')
    cluster.crash('second')
    cluster.advanceBy(60_000)
    expect(noticed).toEqual([])
    for (const member of members) expect(member.members.size).toBe(20)
  })

  it('sees a member fail', () => {
    const { cluster, observer } = watched(10)
    cluster.advanceBy(5000)
    cluster.crash('n4')
    expect(cluster.runUntil(() => observer.members.get('n4:7000')?.status === 'failed', 20_000)).toBeDefined()
    expect([...observer.members.values()].filter(({ status }) => status === 'alive')).toHaveLength(9)
  })

  it('shows members that failed or left before it started', () => {
    const { cluster } = watched(4)
    cluster.crash('n1')
    cluster.leave('n2')
    cluster.advanceBy(20_000)
    const late = cluster.start('late', { seeds: ['n0'], options: { observer: true } })
    cluster.advanceBy(100)
    expect([...late.members.values()].map(({ status }) => status)).toEqual(['alive', 'failed', 'left', 'alive'])
    expect(late.traffic.sent.messages).toBe(1)
  })

  it('still shows a member that left if its seed, which has a longer round interval, remembers that member', () => {
    const cluster = new SimulatedCluster({ seed: 3, settings: { maxMessageBytes: 1400, maxEntryBytes: 300 } })
    const options = { tuning: { roundIntervalMs: 5000 } }
    const [, leaving] = ['n0', 'n1', 'n2'].map((name) => cluster.start(name, { options }))
    for (let i = 0; i < 20; i++) leaving?.set(`key-${i}`, 'x'.repeat(200))
    cluster.advanceBy(30_000)
    cluster.leave('n1')
    cluster.advanceBy(100_000)
    const late = cluster.start('late', { seeds: ['n0'], options: { observer: true } })
    cluster.advanceBy(1000)
    expect(late.status).toBe('ready')
    expect([...late.members.values()].map(({ status }) => status)).toEqual(['alive', 'left', 'alive'])
  })

  it('shows a failed member again after switching back from a source node that never knew that member', () => {
    const { cluster } = watched(3)
    cluster.crash('n2')
    cluster.advanceBy(45_000)
    cluster.start('new')
    const observer = cluster.start('late', { seeds: ['n0'], options: { observer: true } })
    const statusAsSeenBy = (source: string): string | undefined => {
      cluster.network.heal()
      for (const other of ['n0', 'n1', 'new']) if (other !== source) cluster.network.cut('late', other)
      cluster.advanceBy(20_000)
      return observer.members.get('n2:7000')?.status
    }
    expect(['n0', 'new', 'n0'].map(statusAsSeenBy)).toEqual(['failed', undefined, 'failed'])
  })

  it("only needs to reach one member, and reports that member's view of failures", () => {
    const { cluster, observer, names } = watched(5)
    for (const name of names.slice(1)) cluster.network.cut('observer', name)
    cluster.advanceBy(100)
    const events: string[] = []
    observer.membership$.subscribe(({ peer, kind }) => events.push(`${peer} ${kind}`))
    cluster.pause('n3')
    cluster.advanceBy(30_000)
    cluster.resume('n3')
    cluster.advanceBy(30_000)
    expect(events).toEqual(['n3:7000 failed', 'n3:7000 recovered'])
  })

  it('switches to another member when its seed crashes', () => {
    const { cluster, observer } = watched(4)
    cluster.advanceBy(100)
    cluster.crash('n0')
    cluster.advanceBy(20_000)
    expect(observer.members.get('n0:7000')?.status).toBe('failed')
  })

  it('forgets the members that its seed no longer knows', () => {
    const { cluster, observer } = watched(2)
    cluster.advanceBy(100)
    cluster.crash('n1')
    cluster.crash('n0')
    cluster.start('n0', { seeds: ['n0'] })
    cluster.advanceBy(5000)
    expect([...observer.members.keys()]).toEqual(['n0:7000'])
  })

  it("isn't ready until it has read a view that spans many messages", () => {
    const { cluster, members, observer } = watched(25, { maxMessageBytes: 1400, maxEntryBytes: 300 })
    for (let i = 0; i < 20; i++) members[9]?.set(`key-${i}`, 'x'.repeat(200))
    cluster.advanceBy(20_000)
    const late = cluster.start('late', { seeds: ['n0'], options: { observer: true } })
    expect(cluster.runUntil(() => late.status === 'ready', 500, 1)).toBeDefined()
    for (const view of [observer, late]) expect([view.members.size, view.entries('n9:7000').size]).toEqual([25, 21])
    expect(cluster.network.traffic.largestBytes).toBeLessThanOrEqual(1400)
  })

  it("doesn't flood its source with requests if the state exceeds its limits", () => {
    const { cluster, members } = watched(1, { maxMessageBytes: 1400, maxEntryBytes: 300 })
    for (let i = 0; i < 20; i++) members[0]?.set(`key-${i}`, 'x'.repeat(200))
    const small = cluster.start('small', { seeds: ['n0'], options: { observer: true, limits: { maxKeysPerPeer: 2 } } })
    cluster.advanceBy(10_000)
    expect(small.traffic.sent.messages).toBeLessThan(20)
  })
})

test.each([1, 2, 3])(
  'an observer reads 600 kB over 20 kB/s links with less than three times that much traffic (seed %i)',
  (seed) => {
    const cluster = new SimulatedCluster({ seed })
    const hosts = ['a', 'b', 'c']
    const members = cluster.startMany(hosts)
    for (const member of members) for (let i = 0; i < 200; i++) member.set(`item:${i}`, 'x'.repeat(1000))
    cluster.advanceBy(5000)
    const observer = cluster.start('observer', { options: { observer: true } })
    for (const host of hosts) cluster.network.setLink(host, 'observer', { latencyMs: 20, bytesPerSecond: 20_000 })
    const bytesBefore = cluster.network.traffic.bytes
    const hasAll = () => members.every(({ name }) => observer.entries(name).size === 200)
    expect(cluster.runUntil(hasAll, 90_000)).toBeDefined()
    expect(cluster.network.traffic.bytes - bytesBefore).toBeLessThan(3 * 600_000)
  },
)

describe.each([
  { source: 'its seed', host: 'n0', other: 'n1' },
  { source: 'a non-seed member', host: 'n1', other: 'n0' },
])('an observer whose only source is $source', ({ host, other }) => {
  it.each(['resetConnections', 'restart'] as const)(
    'retries within 3 s if %s() causes its requests to be lost',
    (fault) => {
      const { cluster, observer } = watched(2)
      cluster.advanceBy(1000)
      cluster.leave(other)
      cluster.advanceBy(8000)
      cluster.pause(host)
      cluster.advanceBy(4000)
      cluster[fault](host)
      cluster.resume(host)
      const member = cluster.gossip(host)
      member.set('flag', true)
      expect(cluster.runUntil(() => observer.value(member.name, 'flag') === true, 3000)).toBeDefined()
    },
  )
})
