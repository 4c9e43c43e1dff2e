import { deleted, delta, set } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { observed } from '../support.js'

test('a map keeps its maxVersion on all nodes after its newest entry is garbage-collected (see chitchat 195)', () => {
  const cluster = new RecordedCluster({ tombstoneGraceMs: 1000 })
  const [owner, second] = cluster.join('owner', 'second')
  for (const key of ['stays', 'goes']) owner.gossip.set(key, 1)
  owner.gossip.delete('goes')
  cluster.advanceBy(5000)
  const third = cluster.add('third', { seeds: ['second'] })
  cluster.advanceBy(3000)
  for (const copy of [owner.state.own, ...[second, third].map(({ state }) => state.peers.get('owner'))]) {
    expect([copy?.maxVersion, copy?.gcVersion]).toEqual([3, 3])
  }
  owner.gossip.set('next', 1)
  cluster.advanceBy(1000)
  expect(third.updatesOf('owner')).toEqual(['set stays@1', 'set next@4'])
  cluster.restart('owner').set('k', 1) // the new generation starts at a lower version
  cluster.advanceBy(5000)
  expect(second.valuesOf('owner')).toEqual({ k: 1 })
})

test.each([
  ['failed', 'alive', ['joined']],
  ['left', 'left', ['joined', 'left']],
] as const)(
  "a resync delta that marks a peer as %s doesn't change its local status (see chitchat 133)",
  (status, shown, events) => {
    const a = new RecordedCluster().add('a')
    a.tell(delta({ entries: [set(1, 'k'), set(2, 'l')] }))
    a.tell(delta({ fromVersion: 2, status, ageMs: 1, heartbeat: 2 }))
    a.tell(delta({ gcVersion: 5, status, ageMs: 1, heartbeat: 2, entries: [set(6, 'k'), deleted(7, 'l')] }))
    expect([a.valuesOf('p'), a.statuses, a.eventsOf('p')]).toEqual([{ k: 6 }, { p: shown }, events])
  },
)

const options = { maxMessageBytes: 2048, maxEntryBytes: 512, tombstoneGraceMs: 2000, failedGraceMs: 600_000 }

test('a resync does not bring back an expired value [slow]', () => {
  const { cluster, violations } = observed(options)
  const [owner, fast] = cluster.startMany(['owner', 'fast', 'other'])
  const until = (ms: number): number => cluster.time('owner').clock().wallMs + ms
  owner.set('lease', 'mine', until(25_000))
  for (let i = 0; i < 30; i++) owner.set(`k${i}`, 'x'.repeat(150))
  cluster.advanceBy(5000)
  expect(fast.value('owner:7000', 'lease')).toBe('mine')
  const seen: string[] = []
  fast.updates$.subscribe(({ key, kind }) => key === 'lease' && seen.push(kind))
  cluster.network.partition(['fast'])
  cluster.time('fast').drift(3) // the lease expires early on this node
  owner.delete('k0')
  cluster.advanceBy(5000) // the tombstone is garbage-collected meanwhile, so the node will need a resync
  owner.set('k1', 'later')
  cluster.advanceBy(5000)
  expect(seen).toEqual(['set', 'expired'])
  cluster.time('fast').drift(1)
  cluster.network.heal()
  expect(cluster.runUntil(() => fast.value('owner:7000', 'k1') === 'later', 10_000, 10)).toBeDefined()
  expect(cluster.gossip('other').value('owner:7000', 'lease')).toBe('mine')
  expect(cluster.node('owner').own.gcVersion).toBeGreaterThan(0)
  cluster.advanceBy(30_000)
  expect(seen).toEqual(['set', 'expired'])
  expect(violations).toEqual([])
})

const link = { loss: 0.2, jitterMs: 50 }

test("a value deleted during a partition doesn't reappear [slow]", () => {
  for (let seed = 1; seed <= 2; seed++) {
    const { cluster, violations, settlesWithin } = observed(options, { link, seed })
    const nodes = cluster.startMany(['a', 'b', 'c', 'd'])
    for (let i = 0; i < 20; i++) nodes[0].set(`k${i}`, i)
    cluster.advanceBy(8000)
    cluster.network.partition(['d'], ['c'])
    for (let i = 0; i < 20; i += 2) nodes[0].delete(`k${i}`)
    cluster.advanceBy(8000)
    const back: string[] = []
    nodes[3].updates$.subscribe((update) => update.kind === 'set' && !update.isInitial && back.push(update.key))
    cluster.network.partition(['a', 'b'], ['c', 'd']) // connects the two nodes that missed the deletions
    cluster.advanceBy(8000)
    cluster.network.heal()
    expect(settlesWithin(60_000)).toBeDefined()
    expect(back).toEqual([])
    expect(violations).toEqual([])
  }
})
