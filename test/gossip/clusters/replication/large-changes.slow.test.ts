import { filter } from 'rxjs'
import { liveUpdatesOf$ } from '../../../../src/gossip/node/contract/host.js'
import { ofKey } from '../../../../src/gossip/index.js'
import { deleted, delta, set } from '../../core/support/make.js'
import { countPerTurn } from '../../../support/turns.js'
import { record } from '../../../support/virtual-cluster.js'
import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'
import { hosts } from '../support.js'

const keys = hosts(3500, 'k')
const valuesOf = (node: RecordedNode, peer: string) => Object.fromEntries(node.gossip.entries(peer))

/** Makes the writer create and garbage-collect a tombstone, so that any older replica needs a resync. */
const collect = (cluster: RecordedCluster, owner: RecordedNode): void => {
  owner.gossip.set('collected', true)
  owner.gossip.delete('collected')
  cluster.until(() => owner.state.own.gcVersion === owner.state.own.maxVersion, 20_000)
}

/** An upper bound on how many of these small entries fit in one message. */
const maxPerMessage = 1500

describe('a node processes a large change in chunks, over several event loop turns,', () => {
  test.each([false, true])('when it joins after a tombstone was collected (observer: %s)', async (observer) => {
    const cluster = new RecordedCluster({ tombstoneGraceMs: 500 })
    const [owner] = cluster.join('owner')
    for (const key of keys) owner.gossip.set(key, 1)
    collect(cluster, owner)
    const late = cluster.add('late', { options: { observer } })
    const turns = countPerTurn(late.gossip.updates$)
    expect(await cluster.runUntilAsync(() => late.gossip.status === 'ready', 5000, 1)).toBeLessThan(300)
    expect(Math.max(...turns)).toBeLessThan(maxPerMessage)
    expect(late.gossip.entries('owner').size).toBe(keys.length)
  })

  test('when it resyncs with a peer that is still writing', async () => {
    const cluster = new RecordedCluster({ tombstoneGraceMs: 500 })
    const [owner, behind] = cluster.join('owner', 'behind')
    for (const key of keys) owner.gossip.set(key, 1)
    cluster.until(() => behind.updates.length === keys.length, 3000)
    cluster.network.partition(['behind'])
    cluster.resetConnections('behind')
    for (const key of keys.slice(0, 1200)) owner.gossip.set(key, 2)
    for (const key of keys.slice(1200, 2400)) owner.gossip.delete(key)
    collect(cluster, owner)
    const turns = countPerTurn(behind.gossip.updates$)
    cluster.network.heal()
    await cluster.runUntilAsync(() => turns.length > 0, 10_000, 1)
    owner.gossip.set('meanwhile', 3)
    await cluster.advanceByAsync(200)
    expect(Math.max(...turns)).toBeLessThan(maxPerMessage + 1000)
    expect(valuesOf(behind, 'owner')).toEqual(valuesOf(owner, 'owner'))
    const versions = behind.updates.map(({ version }) => version)
    expect(versions).toHaveLength(keys.length + 2401)
    expect(versions).toEqual(versions.toSorted((a, b) => a - b))
  })

  test('when a peer that it has only ever known as failed recovers', async () => {
    const cluster = new RecordedCluster()
    const a = cluster.add('a')
    a.tell(delta({ status: 'failed', entries: keys.map((key, i) => set(i + 1, key, 1, 900)) }))
    const turns = countPerTurn(a.gossip.updates$)
    a.tell(delta({ heartbeat: 100, fromVersion: keys.length }))
    await cluster.advanceByAsync(10)
    expect([a.eventsOf('p'), turns]).toEqual([['joined'], [1000, 1000, 1000, 500]])
    await cluster.advanceByAsync(900)
    expect(a.updates.filter(({ kind }) => kind === 'expired')).toHaveLength(keys.length)
  })

  test.each([0, 3000])(
    'when a peer with gcVersion %i recovers and sends more writes while its values are being emitted',
    async (gcVersion) => {
      const cluster = new RecordedCluster()
      const a = cluster.add('a')
      const entries = keys.map((key, i) => set(i + 1, key))
      a.tell(delta({ status: 'failed', gcVersion, entries }))
      a.tell(delta({ heartbeat: 100, gcVersion, fromVersion: keys.length }))
      a.tell(
        delta({
          heartbeat: 100,
          gcVersion,
          fromVersion: 1000,
          entries: [...entries.slice(1000, -1), deleted(4000, 'k3499')],
        }),
      )
      await cluster.advanceByAsync(10)
      expect(a.updates.map(({ key }) => key)).toEqual([...keys, 'k3499'])
      expect(a.state.peers.get('p')).toMatchObject({ wholeVersion: 4000, resync: undefined })
      expect(a.state.peers.bytes).toBe(a.state.peers.get('p')!.entries.bytes)
    },
  )

  test('when many values expire together, even if a subscriber reads and writes meanwhile', async () => {
    const cluster = new RecordedCluster()
    const a = cluster.add('a')
    a.tell(delta({ entries: keys.map((key, i) => set(i + 1, key, 1, 100)) }))
    const later$ = a.gossip.updates$.pipe(filter(({ isInitial }) => !isInitial))
    const turns = countPerTurn(later$)
    const sizes = new Set<number>()
    later$.subscribe(({ version }) => {
      a.gossip.set('expired', version)
      if (version % 500 === 0) sizes.add(a.gossip.entries('p').size)
    })
    await cluster.advanceByAsync(200)
    expect([turns, [...sizes]]).toEqual([
      [1000, 1000, 1000, 500],
      [2500, 1500, 500, 0],
    ])
  })
})

test('no old values remain if a peer restarts while a resync is still removing them', () => {
  const cluster = new RecordedCluster()
  const a = cluster.add('a')
  const first = delta({ entries: keys.map((key, i) => set(i + 1, key)) })
  a.tell(first)
  a.tell(delta({ gcVersion: 5000, toVersion: 5000 }))
  expect(a.gossip.entries('p').size).toBe(keys.length - 1000)
  a.tell(delta({ generation: first.generation + 1, entries: [set(1, 'new')] }))
  cluster.advanceBy(50)
  expect([a.updates.length, valuesOf(a, 'p')]).toEqual([2 * keys.length + 1, { new: 1 }])
})

test('a node introduces a peer to others without the old values that a resync has yet to remove', () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ entries: keys.map((key, i) => set(i + 1, key)) }))
  a.tell(delta({ gcVersion: 5000, toVersion: 5000 }))
  expect(a.replyTo([]).deltas.find(({ name }) => name === 'p')).toMatchObject({ toVersion: 5000, entries: [] })
})

test('backpressure on an oversized peer is lifted after a multi-turn resync shrinks its map', () => {
  const cluster = new RecordedCluster({ maxKeysPerPeer: 1000 })
  const a = cluster.add('a')
  a.tell(delta({ entries: keys.map((key, i) => set(i + 1, key)) }))
  expect(a.state.peers.get('p')!.backPressure !== undefined).toBe(true)
  a.tell(delta({ gcVersion: 5000, toVersion: 5000, entries: keys.slice(0, 900).map((key, i) => set(i + 1, key)) }))
  cluster.advanceBy(50)
  expect([a.gossip.entries('p').size, a.state.peers.get('p')!.backPressure !== undefined]).toEqual([900, false])
})

describe('a node drops a backlog of tombstones 1,000 at a time', () => {
  test("when a peer's gcVersion jumps, and advances the replica's gcVersion with each batch", () => {
    const a = new RecordedCluster().add('a')
    a.tell(delta({ entries: keys.map((key, i) => deleted(i + 1, key)) }))
    const steps = Array.from({ length: 4 }, () => {
      a.tell(delta({ fromVersion: keys.length, gcVersion: keys.length }))
      const { entries, gcVersion } = a.state.peers.get('p')!
      return `${entries.size} above ${gcVersion}`
    })
    expect(steps).toEqual(['2500 above 1000', '1500 above 2000', '500 above 3000', '0 above 3500'])
  })

  test('when its own values expire newest first', () => {
    const cluster = new RecordedCluster({ tombstoneGraceMs: 3000 })
    const [owner, peer] = cluster.join('owner', 'peer')
    keys.forEach((key, i) => owner.gossip.set(key, 1, { ttlMs: 1000 - i / 100 }))
    const sizes = new Set<number>()
    cluster.until(() => sizes.add(owner.state.own.entries.size).has(0), 20_000)
    expect([...sizes]).toEqual([3500, 2500, 1500, 500, 0])
    cluster.until(() => peer.state.peers.get('owner')?.entries.size === 0, 2000)
  })
})

describe('a subscriber to a large state', () => {
  const withState = (prefix = '') => {
    const cluster = new RecordedCluster()
    const a = cluster.add('a')
    const state = delta({ entries: keys.map((key, i) => set(i + 1, prefix + key, 'old')) })
    a.tell(state)
    const restart = () => a.tell(delta({ generation: state.generation + 1, entries: [set(1, `${prefix}new`)] }))
    return { cluster, a, restart }
  }

  test('gets the initial values and their expiries in chunks, followed by later updates', async () => {
    const { cluster, a, restart } = withState()
    const turns = countPerTurn(a.gossip.updates$)
    const kinds = record(a.gossip.updates$, ({ kind }) => kind)
    restart()
    await Promise.resolve()
    await cluster.advanceByAsync(50)
    expect(Math.max(...turns)).toBe(1001) // adding an update to the backlog releases one more from it
    expect(kinds).toEqual([...keys.map(() => 'set'), ...keys.map(() => 'expired'), 'set'])
  })

  test('gets the value that a key had at subscription time, followed by its update', () => {
    const { cluster, a } = withState()
    const key = keys.at(-1)!
    const values = record(a.gossip.updates$.pipe(ofKey(key)), ({ value }) => value)
    a.tell(delta({ entries: [set(keys.length + 1, key, 'new')] }))
    cluster.advanceBy(50)
    expect(values).toEqual(['old', 'new'])
  })

  test('gets the remaining values before the stream completes when the node stops', async () => {
    const { a } = withState()
    const seen = record(a.gossip.updates$, ({ key }) => key)
    await a.gossip.stop()
    expect(seen).toEqual([...keys, 'end'])
  })

  test('gets a new update synchronously from liveUpdatesOf$, but not from updates$', () => {
    const { a, restart } = withState('\0feature/')
    const namespace = a.gossip.namespace('feature')
    const filtered = record(namespace.updates$.pipe(ofKey('new')))
    const live = record(liveUpdatesOf$(namespace), ({ key }) => key)
    restart()
    expect({ filtered, live }).toEqual({ filtered: [], live: ['new'] })
  })
})
