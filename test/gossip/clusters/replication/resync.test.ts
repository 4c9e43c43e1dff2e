import { delta, row, set } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts } from '../support.js'

test('a resync of many messages does not wait for rounds, and emits only the changes (see chitchat 127, 110) [slow]', () => {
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
  expect(behind.updatesOf('owner').slice(60)).toEqual(['deleted k3@61', 'set k4@62'])
})

test('a node keeps 4 MiB of the writes that arrive while it merges a resync, and takes the rest when they come again', () => {
  const cluster = new RecordedCluster()
  const a = cluster.add('a')
  a.tell(delta({ entries: [set(1, 'gone')] }))
  a.tell(delta({ gcVersion: 2, entries: hosts(1500).map((key, i) => set(3 + i, key)) }))
  const writes = hosts(5).map((key, i) => set(1503 + i, `large-${key}`, 'x'.repeat(1_000_000)))
  const deltas = writes.map((write) => delta({ gcVersion: 2, fromVersion: write.version - 1, entries: [write] }))
  const countLarge = (): number => a.updatesOf('p').filter((update) => update.includes('large')).length
  a.tell(...deltas)
  cluster.advanceBy(100)
  expect(countLarge()).toBe(4)
  a.tell(...deltas)
  expect(countLarge()).toBe(5)
})

describe('a node in the middle of a resync', () => {
  const part = { gcVersion: 5, senderMaxVersion: 9 }
  const resyncing = () => {
    const a = new RecordedCluster().add('a')
    a.tell(delta({ entries: [set(1, 'kept'), set(2, 'gone')] }))
    a.tell(delta({ ...part, entries: [set(1, 'kept'), set(6, 'new')], toVersion: 6 }))
    return a
  }

  it('shows the old map until the new one is whole, and takes no deleted key from an outdated node', () => {
    const a = resyncing()
    a.tell(delta({ entries: [set(1, 'kept'), set(2, 'gone'), set(3, 'stale')] }))
    expect(a.updatesOf('p')).toEqual(['set kept@1', 'set gone@2'])
    a.tell(delta({ ...part, fromVersion: 6, entries: [set(9, 'last')] }))
    expect(a.valuesOf('p')).toEqual({ kept: 1, new: 6, last: 9 })
  })

  it('introduces the peer to others, without entries', () => {
    const { deltas } = resyncing().replyTo([row({ name: 'teller' })])
    expect(deltas.find(({ name }) => name === 'p')).toMatchObject({ entries: [] })
  })

  it('sends one pull for hundreds of unrequested parts', () => {
    const a = new RecordedCluster().add('a')
    a.tell(delta())
    const answers = hosts(500).flatMap((_, i) =>
      a.tell(delta({ gcVersion: 1000, toVersion: i + 1, senderMaxVersion: 9000 })),
    )
    expect(answers.map(({ type }) => type)).toEqual(['pull'])
  })
})

describe('a resync that waits for rewritten keys', () => {
  const part = { gcVersion: 5, senderMaxVersion: 20 }
  const waiting = () => {
    const cluster = new RecordedCluster({ maxStateBytes: 100_000 })
    const a = cluster.add('a')
    a.tell(delta({ entries: [set(1, 'lease', 'mine', 1000), set(2, 'gone')] }))
    a.tell(delta({ ...part, entries: [set(6, 'new')], toVersion: 6, senderMaxVersion: 9 }))
    a.tell(delta({ ...part, fromVersion: 6, entries: [set(10, 'lease', 'mine', 3000)], toVersion: 10 }))
    return { cluster, a }
  }

  it('keeps a visible lease for as long as its renewal in the new copy', () => {
    const { cluster, a } = waiting()
    cluster.advanceBy(2990)
    expect(a.updatesOf('p').slice(2)).toEqual([])
    cluster.advanceBy(20)
    expect(a.updatesOf('p').slice(2)).toEqual(['expired lease@1'])
  })

  it('ends if the rest exceeds maxStateBytes', () => {
    const { cluster, a } = waiting()
    for (let version = 11; version <= 19; version++) {
      const entries = [set(version, `large${version}`, 'x'.repeat(15_000))]
      a.tell(delta({ ...part, fromVersion: version - 1, toVersion: version, entries }))
    }
    cluster.advanceBy(100)
    expect(a.updatesOf('p')).toContain('deleted gone@5')
  })
})

// In the other order the write would look like a repetition, because subscribers would have seen its version.
test('a resync emits a write at the gc version before the deletions that carry the same version', () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ entries: [set(1, 'gone')] }))
  a.tell(delta({ gcVersion: 3, entries: [set(3, 'lease', 'mine', 500)] }))
  expect(a.updatesOf('p')).toEqual(['set gone@1', 'set lease@3', 'deleted gone@3'])
})

test('a new node sees no partial map of a peer that has collected tombstones', () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ gcVersion: 5, entries: [set(1, 'first')], toVersion: 1, senderMaxVersion: 9 }))
  expect([a.eventsOf('p'), a.updates]).toEqual([['joined'], []])
  a.tell(delta({ gcVersion: 5, fromVersion: 1, entries: [set(9, 'last')] }))
  expect(a.updatesOf('p')).toEqual(['set first@1', 'set last@9'])
})

test('the deltas that were queued during a pause do not end a resync without the renewed leases', () => {
  const cluster = new RecordedCluster()
  const a = cluster.add('a')
  const renewal = (version: number) =>
    delta({ gcVersion: 5, entries: [set(version - 1, 'count'), set(version, 'lease', 'mine', 300_000)] })
  a.tell(delta({ entries: [set(1, 'lease', 'mine', 300_000)] }))
  cluster.pause('a')
  cluster.advanceBy(15_000)
  cluster.resume('a')
  for (const version of [10, 20, 30, 40, 50, 60]) a.tell(renewal(version))
  cluster.advanceBy(1000)
  a.tell(renewal(70))
  expect(a.updatesOf('p')).toEqual(['set lease@1', 'set count@69', 'set lease@70'])
})
