import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import { Lab } from '../../core/support/lab.js'
import { addressOf, deleted, delta, liveMap, replicaOf, set } from '../../core/support/make.js'
import { observed } from '../support.js'

describe('a resync delta whose gc version equals its max version (see chitchat 176, 179)', () => {
  it('empties the map, and the replica accepts the next write', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(2, 'b')] }))
    const { changes } = replica.apply(delta({ gcVersion: 4, senderMaxVersion: 4 }), 100, 0)
    expect(changes.map(({ key, kind, version }) => [key, kind, version])).toEqual([
      ['a', 'deleted', 4],
      ['b', 'deleted', 4],
    ])
    expect(replica).toMatchObject({ maxVersion: 4, gcVersion: 4, resync: undefined })
    replica.apply(delta({ fromVersion: 4, gcVersion: 4, entries: [set(5, 'c')] }), 100, 0)
    expect(liveMap(replica.entries)).toEqual({ c: 5 })
  })

  it('completes the replica of a new peer at once', () => {
    const replica = replicaOf(delta({ gcVersion: 4, senderMaxVersion: 4 }))
    expect(replica).toMatchObject({ maxVersion: 4, gcVersion: 4, resync: undefined })
  })
})

describe('a map whose newest entry was collected (see chitchat 195)', () => {
  it('keeps its max version on the owner and on all replicas', () => {
    const lab = new Lab()
    const [owner, second, third] = [lab.add('owner'), lab.add('second'), lab.add('third')]
    lab.set(owner, 'stays', 1)
    lab.set(owner, 'goes', 1)
    lab.delete(owner, 'goes')
    lab.exchange(second, owner)
    lab.advance(10_000)
    lab.beat(owner)
    expect(owner.node.own).toMatchObject({ maxVersion: 3, gcVersion: 3 })
    lab.exchange(second, owner)
    lab.exchange(third, second)
    for (const node of [second, third])
      expect(node.node.peers.get('owner')).toMatchObject({ maxVersion: 3, gcVersion: 3 })
    lab.set(owner, 'next', 1)
    lab.exchange(third, owner)
    expect(third.map('owner')).toEqual({ stays: 1, next: 1 })
    expect(third.updatesOf('owner')).toEqual(['set stays@1', 'set next@4'])
  })

  it('is replaced by a map with lower versions when its owner restarts', () => {
    const lab = new Lab()
    const [owner, second] = [lab.add('owner'), lab.add('second')]
    lab.set(owner, 'goes', 1)
    lab.delete(owner, 'goes')
    lab.exchange(second, owner)
    lab.advance(10_000)
    lab.beat(owner)
    owner.stop()
    const again = lab.add('owner')
    lab.set(again, 'k', 1)
    lab.exchange(second, again)
    expect(second.map('owner')).toEqual({ k: 1 })
  })
})

describe('replacing the state of a departed peer (see chitchat 133)', () => {
  it.each(['failed', 'left'] as const)('by a resync that reports it as %s does not change its status', (status) => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    const sender = { name: 'a', address: addressOf('a'), generation: a.node.own.generation }
    const say = (parts: Parameters<typeof delta>[0]) =>
      lab.say(a, b, { type: 'rumor', cluster: 'test', sender, deltas: [delta({ name: 'p', ...parts })] })
    say({ entries: [set(1, 'k'), set(2, 'l')] })
    say({ fromVersion: 2, status, ageMs: 1, heartbeat: 2 })
    const life = b.eventsOf('p')
    if (status === 'failed') expect(b.statuses).toEqual({ p: 'alive' })
    say({ gcVersion: 5, status, ageMs: 1, heartbeat: 2, entries: [set(6, 'k'), deleted(7, 'l')] })
    expect(b.map('p')).toEqual({ k: 6 })
    expect(b.eventsOf('p')).toEqual(life)
    expect(b.statuses).toEqual({ p: status === 'left' ? 'left' : 'alive' })
  })

  it('by a later generation that has failed leaves the peer failed', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    const sender = { name: 'a', address: addressOf('a'), generation: a.node.own.generation }
    const later = delta({ name: 'p', generation: a.node.own.generation + 1024, status: 'failed', ageMs: 50 })
    lab.say(a, b, { type: 'rumor', cluster: 'test', sender, deltas: [delta({ name: 'p' })] })
    lab.say(a, b, { type: 'rumor', cluster: 'test', sender, deltas: [later] })
    expect(b.statuses).toEqual({ p: 'failed' })
    expect(b.eventsOf('p')).toEqual(['joined', 'restarted', 'failed'])
  })
})

describe('a resync that takes many messages (see chitchat 127, 110)', () => {
  const partly = () => {
    const lab = new Lab({ maxMessageBytes: 2048 })
    const [owner, observer] = [lab.add('owner'), lab.add('observer')]
    for (let i = 0; i < 60; i++) lab.set(owner, `k${i}`, 'x'.repeat(100))
    lab.exchange(observer, owner)
    while (observer.node.peers.get('owner')!.maxVersion < 60) lab.exchange(observer, owner)
    lab.delete(owner, 'k1')
    lab.advance(10_000)
    lab.beat(owner)
    lab.wire = [] // the exchange with which the owner wakes from the jump in time
    return { lab, owner, observer }
  }

  it('completes without waiting for a round', () => {
    const { lab, owner, observer } = partly()
    const before = lab.sent.length
    lab.exchange(observer, owner)
    expect(observer.map('owner')).toEqual(owner.map('owner'))
    expect(lab.sent.length - before).toBeGreaterThan(10)
  })

  it('does not accept a deleted key from an outdated node', () => {
    const { lab, owner, observer } = partly()
    const third = lab.add('third')
    lab.exchange(third, owner)
    lab.begin(observer, owner)
    for (let i = 0; i < 3; i++) lab.deliverOnce()
    lab.wire = []
    expect(observer.node.peers.get('owner')!.resync).toBeDefined()
    // a delta from before the deletion of k1
    const stale = delta({
      name: 'owner',
      generation: owner.node.own.generation,
      fromVersion: 0,
      senderMaxVersion: 60,
      entries: [set(2, 'k1')],
    })
    const sender = { name: 'third', address: addressOf('third'), generation: third.node.own.generation }
    lab.say(third, observer, { type: 'rumor', cluster: 'test', sender, deltas: [stale] })
    lab.waitForTimeout(observer)
    lab.exchange(observer, owner)
    expect(observer.map('owner')).toEqual(owner.map('owner'))
    expect(observer.map('owner')).not.toHaveProperty('k1')
  })
})

const options = { maxMessageBytes: 2048, maxEntryBytes: 512, tombstoneGraceMs: 2000, failedGraceMs: 600_000 }

test('a resync does not bring back an expired value', () => {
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
  cluster.advanceBy(5000) // the tombstone is collected meanwhile, so the node needs a resync
  owner.set('k1', 'later')
  cluster.advanceBy(5000)
  expect(seen).toEqual(['expired'])
  cluster.time('fast').drift(1)
  cluster.network.heal()
  expect(cluster.runUntil(() => fast.value('owner:7000', 'k1') === 'later', 10_000, 10)).toBeDefined()
  expect(cluster.gossip('other').value('owner:7000', 'lease')).toBe('mine')
  expect(cluster.node('owner').own.gcVersion).toBeGreaterThan(0)
  cluster.advanceBy(30_000)
  expect(seen).toEqual(['expired'])
  expect(violations).toEqual([])
})

const link = { loss: 0.2, jitterMs: 50 }

test('a value that was deleted during a partition never returns', () => {
  for (let seed = 1; seed <= 5; seed++) {
    const { cluster, violations, settlesWithin } = observed(options, { link, seed })
    const nodes = cluster.startMany(['a', 'b', 'c', 'd'])
    for (let i = 0; i < 20; i++) nodes[0].set(`k${i}`, i)
    cluster.advanceBy(8000)
    cluster.network.partition(['d'], ['c'])
    for (let i = 0; i < 20; i += 2) nodes[0].delete(`k${i}`)
    cluster.advanceBy(8000)
    const back: string[] = []
    nodes[3].updates$.subscribe(({ key, kind }) => kind === 'set' && back.push(key))
    cluster.network.partition(['a', 'b'], ['c', 'd']) // connects the two nodes that missed the deletions
    cluster.advanceBy(8000)
    cluster.network.heal()
    expect(settlesWithin(60_000)).toBeDefined()
    expect(back).toEqual([])
    expect(violations).toEqual([])
  }
})

test.each(['are deleted', 'expire'])('a node can write new keys far beyond its limit if the old ones %s', (ending) => {
  const cluster = new SimulatedCluster({ options: { limits: { maxKeysPerPeer: 50 } } })
  const [a, b] = cluster.startMany(['a', 'b'])
  for (let visit = 0; visit < 400; visit++) {
    a.set(`visit-${visit}`, true, ending === 'expire' ? { ttlMs: 1025 } : undefined)
    if (ending === 'are deleted') a.delete(`visit-${visit - 20}`)
    cluster.advanceBy(50)
  }
  expect(a.entries(a.name).size).toBe(20)
  expect(b.entries(a.name)).toEqual(a.entries(a.name))
})
