import { deleted, delta, row, set } from '../../core/support/make.js'
import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'
import { hosts } from '../support.js'

test("a multi-message resync doesn't wait for rounds, and emits only what changed (see chitchat 127, 110) [slow]", () => {
  const cluster = new RecordedCluster({ maxMessageBytes: 2048, maxEntryBytes: 512, tombstoneGraceMs: 500 })
  const [owner, behind] = cluster.join('owner', 'behind')
  for (const key of hosts(60, 'k')) owner.gossip.set(key, 'x'.repeat(150))
  cluster.until(() => behind.updates.length === 60, 3000)
  cluster.network.partition(['behind'])
  cluster.resetConnections('behind')
  owner.gossip.delete('k3')
  cluster.advanceBy(10_000)
  owner.gossip.set('k4', 'new')
  cluster.network.heal()
  const replica = behind.state.peers.get('owner')!
  cluster.until(() => replica.resync !== undefined, 10_000, 1)
  cluster.advanceBy(200)
  expect([replica.resync, replica.maxVersion, replica.gcVersion]).toEqual([undefined, 62, 61])
  expect(behind.updatesOf('owner').slice(60)).toEqual(['set k4@62', 'deleted k3@62'])
})

test('a write that arrives while a resync is removing old values is emitted immediately', () => {
  const cluster = new RecordedCluster()
  const a = cluster.add('a')
  a.tell(delta({ entries: hosts(1500).map((key, i) => set(1 + i, key)) }))
  a.tell(delta({ gcVersion: 3000, toVersion: 3000 }))
  a.tell(delta({ gcVersion: 3000, fromVersion: 3000, entries: [set(3001, 'new')] }))
  expect(a.updatesOf('p')).toContain('set new@3001')
  cluster.advanceBy(10)
  expect(a.valuesOf('p')).toEqual({ new: 3001 })
})

describe('a node in the middle of a resync', () => {
  const part = { gcVersion: 5, senderMaxVersion: 9 }
  const resyncing = () => {
    const a = new RecordedCluster().add('a')
    a.tell(delta({ entries: [set(1, 'kept'), set(2, 'gone')] }))
    a.tell(delta({ ...part, entries: [set(1, 'kept'), set(6, 'new')], toVersion: 6 }))
    return a
  }

  it('keeps the old values until the resync completes, and ignores a deleted key sent by an outdated node', () => {
    const a = resyncing()
    a.tell(delta({ entries: [set(1, 'kept'), set(2, 'gone'), set(3, 'stale')] }))
    expect(a.updatesOf('p')).toEqual(['set kept@1', 'set gone@2', 'set new@6'])
    a.tell(delta({ ...part, fromVersion: 6, entries: [set(9, 'last')] }))
    expect(a.valuesOf('p')).toEqual({ kept: 1, new: 6, last: 9 })
  })

  it('introduces the peer being resynced to other nodes, but without its entries', () => {
    const { deltas } = resyncing().replyTo([row({ name: 'teller' })])
    expect(deltas.find(({ name }) => name === 'p')).toMatchObject({ entries: [] })
  })

  it('sends only one pull in response to hundreds of unsolicited partial deltas', () => {
    const a = new RecordedCluster().add('a')
    a.tell(delta())
    const answers = hosts(500).flatMap((_, i) =>
      a.tell(delta({ gcVersion: 1000, toVersion: i + 1, senderMaxVersion: 9000 })),
    )
    expect(answers.map(({ type }) => type)).toEqual(['pull'])
  })
})

describe('a resync that is waiting for rewritten keys', () => {
  const part = { gcVersion: 5, senderMaxVersion: 20 }
  const waiting = () => {
    const cluster = new RecordedCluster({ maxStateBytes: 100_000 })
    const a = cluster.add('a')
    a.tell(delta({ entries: [set(1, 'lease', 'mine', 1000), set(2, 'gone')] }))
    a.tell(delta({ ...part, entries: [set(6, 'new')], toVersion: 6, senderMaxVersion: 9 }))
    a.tell(delta({ ...part, fromVersion: 6, entries: [set(10, 'lease', 'mine', 3000)], toVersion: 10 }))
    return { cluster, a }
  }

  it('applies a lease renewal immediately', () => {
    const { cluster, a } = waiting()
    cluster.advanceBy(2990)
    expect(a.updatesOf('p').slice(2)).toEqual(['set new@6', 'set lease@10'])
    cluster.advanceBy(20)
    expect(a.updatesOf('p').slice(4)).toEqual(['expired lease@10'])
  })

  it('removes the old values if the rest of the map exceeds maxStateBytes', () => {
    const { cluster, a } = waiting()
    for (let version = 11; version <= 19; version++) {
      const entries = [set(version, `large${version}`, 'x'.repeat(15_000))]
      a.tell(delta({ ...part, fromVersion: version - 1, toVersion: version, entries }))
    }
    cluster.advanceBy(100)
    expect(a.updatesOf('p')).toContain('deleted gone@16')
  })
})

describe('a resync near a limit', () => {
  const large = (version: number, key: string, remainingMs?: number) =>
    set(version, key, String(version).padEnd(15_000), remainingMs)
  /** Creates a node with room for six large values, and gives it one for each key. */
  const holding = (...keys: string[]) => {
    const a = new RecordedCluster({ maxStateBytes: 100_000 }).add('a')
    a.tell(delta({ entries: keys.map((key, i) => large(i + 1, key)) }))
    return a
  }
  const deletedIn = (updates: string[]) => updates.filter((update) => update.startsWith('deleted'))
  const earlyEndsOf = (node: RecordedNode) => node.reported('limit-exceeded').flatMap(({ count }) => count ?? [])

  it("frees space by dropping only keys that the delta doesn't rewrite", () => {
    const a = holding('a', 'b', 'c', 'd', 'e', 'gone')
    a.tell(delta({ gcVersion: 7, entries: ['new', 'a', 'b', 'c', 'd', 'e'].map((key, i) => large(i + 8, key)) }))
    expect(deletedIn(a.updatesOf('p'))).toEqual(['deleted gone@6'])
    expect([a.gossip.entries('p').size, a.state.peers.declined]).toEqual([6, []])
  })

  it("removes a key whose rewrite didn't fit and was garbage-collected before the next attempt", () => {
    const a = holding('a')
    const tooMany = hosts(6, 'k').map((key, i) => large(i + 4, key, 100))
    a.tell(delta({ gcVersion: 2, entries: [large(3, 'a', 100), ...tooMany] }))
    a.tell(delta({ gcVersion: 9, toVersion: 9 }))
    expect(a.valuesOf('p')).toEqual({})
  })

  it("doesn't evict unconfirmed values to make room for another peer, since it may need the space again", () => {
    const a = holding('kept', 'b', 'c', 'd', 'e')
    a.tell(delta({ gcVersion: 6, entries: [large(1, 'kept'), large(7, 'new')], toVersion: 7, senderMaxVersion: 9 }))
    a.tell(delta({ name: 'other', entries: [large(1, 'x'), large(2, 'y')] }))
    expect([deletedIn(a.updatesOf('p')), a.state.peers.declined]).toEqual([[], ['other']])
  })

  it('reports how many values it drops early', () => {
    const a = holding('a', 'b', 'c', 'd', 'e', 'f')
    a.tell(delta({ gcVersion: 7, entries: [large(8, 'x'), large(9, 'y')], toVersion: 9, senderMaxVersion: 20 }))
    a.tell(delta({ gcVersion: 7, fromVersion: 9, entries: [large(10, 'z')], toVersion: 10, senderMaxVersion: 20 }))
    expect(deletedIn(a.updatesOf('p'))).toEqual(['deleted a@6', 'deleted b@6', 'deleted c@9'])
    expect(earlyEndsOf(a)).toEqual([2, 1])
  })

  it("drops old tombstones before values, and reports nothing if that's enough", () => {
    const a = new RecordedCluster({ maxStateBytes: 100_000 }).add('a')
    const tombstones = hosts(200, 'x'.repeat(200)).map((key, i) => deleted(i + 3, key))
    a.tell(delta({ entries: [large(1, 'a'), large(2, 'b'), ...tombstones] }))
    a.tell(
      delta({ gcVersion: 300, entries: [large(301, 'x'), large(302, 'y')], toVersion: 302, senderMaxVersion: 400 }),
    )
    expect([Object.keys(a.valuesOf('p')!), earlyEndsOf(a)]).toEqual([['a', 'b', 'x', 'y'], []])
  })

  it.each([
    { kind: 'tombstone', old: deleted(2, 'old') },
    { kind: 'value', old: set(2, 'old') },
  ])(
    "eventually drops an old $kind if its key's rewrite didn't fit and has since been garbage-collected",
    ({ old }) => {
      const a = new RecordedCluster({ maxKeysPerPeer: 1 }).add('a')
      a.tell(delta({ entries: [set(1, 'kept'), old] }))
      a.tell(delta({ gcVersion: 3, entries: [set(1, 'kept'), set(4, 'new'), deleted(5, 'old')] }))
      expect(a.valuesOf('p')).not.toHaveProperty('new')
      a.tell(delta({ gcVersion: 5, fromVersion: 3, entries: [set(4, 'new')], toVersion: 5 }))
      expect(a.valuesOf('p')).toEqual({ kept: 1, new: 4 })
    },
  )

  it('evicts a peer that has left rather than dropping a value early', () => {
    const a = holding('a', 'b', 'c')
    a.tell(delta({ name: 'old', status: 'left', entries: ['x', 'y', 'z'].map((key, i) => large(i + 1, key)) }))
    a.tell(delta({ gcVersion: 4, entries: [large(5, 'new')], toVersion: 5, senderMaxVersion: 8 }))
    expect([deletedIn(a.updatesOf('p')), a.statuses]).toEqual([[], { p: 'alive' }])
  })
})

// In the opposite order, the write would look like a duplicate, because subscribers would already have seen its
// version.
test('a resync emits a write at gcVersion before the deletions that share that version', () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ entries: [set(1, 'gone')] }))
  a.tell(delta({ gcVersion: 3, entries: [set(3, 'lease', 'mine', 500)] }))
  expect(a.updatesOf('p')).toEqual(['set gone@1', 'set lease@3', 'deleted gone@3'])
})

test("a new node emits a peer's values as they arrive, even if the peer has garbage-collected tombstones", () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ gcVersion: 5, entries: [set(1, 'first')], toVersion: 1, senderMaxVersion: 9 }))
  expect([a.eventsOf('p'), a.updatesOf('p')]).toEqual([['joined'], ['set first@1']])
  a.tell(delta({ gcVersion: 5, fromVersion: 1, entries: [set(9, 'last')] }))
  expect(a.updatesOf('p')).toEqual(['set first@1', 'set last@9'])
})

test("deltas queued during a pause don't complete a resync that would drop renewed leases", () => {
  const cluster = new RecordedCluster()
  const a = cluster.add('a')
  const renewal = (version: number) =>
    delta({ gcVersion: 5, entries: [set(version - 1, 'count'), set(version, 'lease', 'mine', 300_000)] })
  a.tell(delta({ entries: [set(1, 'lease', 'mine', 300_000)] }))
  cluster.pause('a')
  cluster.advanceBy(15_000)
  cluster.resume('a')
  for (const version of [10, 20, 30, 40, 50, 60]) a.tell(renewal(version))
  // Stop before the node finds p's port closed, since it would then merge the queued deltas.
  cluster.advanceBy(400)
  a.tell(renewal(70))
  expect(a.updatesOf('p').filter((update) => update.includes('lease'))).toEqual(['set lease@1', 'set lease@70'])
})
