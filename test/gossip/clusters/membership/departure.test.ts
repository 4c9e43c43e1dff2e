import { merge } from 'rxjs'
import type { LeaveOptions } from '../../../../src/gossip/node/contract/lifecycle-types.js'
import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { delta, set } from '../../core/support/make.js'
import { deltasIn, RecordedCluster } from '../recorded-cluster.js'
import { hosts } from '../support.js'

/** Has b write `count` 100-character values and leave immediately. Returns the events and keys that a saw. */
const afterLastWrites = (count: number, settings: FlatOptions, options?: LeaveOptions) => {
  const cluster = new RecordedCluster(settings)
  const [a, b] = cluster.join('a', 'b')
  const kinds: string[] = []
  merge(a.gossip.updates$, a.gossip.membership$).subscribe(({ kind }) => kinds.push(kind))
  for (const key of hosts(count, 'k')) b.gossip.set(key, 'x'.repeat(100))
  void b.gossip.leave(options)
  cluster.advanceBy(5000)
  return { kinds, keys: Object.keys(a.valuesOf('b')!) }
}

const smallMessages = { maxMessageBytes: 2048, maxEntryBytes: 512 }

describe("a leaving node's final writes", () => {
  it.each([
    ['in one message', 1, {}],
    ['even if rumors are off', 1, { rumorFanout: 0 }],
    ['in several messages', 50, smallMessages],
    ['in more messages than follow a goodbye', 500, smallMessages],
    ['in many messages, even if rumors are off', 500, { ...smallMessages, rumorFanout: 0 }],
  ])('arrive before the `left` event, %s', (_, count, settings) => {
    expect(afterLastWrites(count, settings).kinds).toEqual([...Array<string>(count).fill('set'), 'left'])
  })

  it('arrive oldest first if there is no time to send them all, followed by the `left` event [slow]', () => {
    const { kinds, keys } = afterLastWrites(2000, smallMessages, { timeoutMs: 0 })
    expect(kinds.at(-1)).toBe('left')
    expect(keys.length).toBeGreaterThan(50)
    expect(keys).toEqual(hosts(keys.length, 'k'))
  })

  it('arrive even if they were still waiting to be pushed', () => {
    const cluster = new RecordedCluster()
    const [a, b] = cluster.join('a', 'b')
    b.gossip.set('x', 0)
    cluster.advanceBy(5)
    b.gossip.set('k', 1)
    expect(a.valuesOf('b')).toEqual({ x: 0 })
    cluster.leave('b')
    cluster.advanceBy(100)
    expect(a.valuesOf('b')).toMatchObject({ x: 0, k: 1 })
  })

  it("arrive even if its whole map doesn't fit in one message", () => {
    const cluster = new RecordedCluster({ maxMessageBytes: 8192, maxEntryBytes: 512, rumorFanout: 0 })
    const [a, b] = cluster.join('a', 'b')
    for (const key of hosts(500, 'k')) b.gossip.set(key, `value ${key}`)
    cluster.until(() => a.updates.length === 500, 10_000)
    for (const key of hosts(10, 'k')) b.gossip.set(key, 'last')
    cluster.leave('b')
    cluster.advanceBy(100)
    expect(a.updates).toHaveLength(510)
  })

  describe('reach a paused reader that missed a garbage-collected tombstone', () => {
    /** Gives the writer `oldKeys` keys and has it leave while the reader is paused. Returns the resumed reader. */
    const readerAfterPause = (oldKeys: number) => {
      const windows = { initialWindowBytes: 300, maxWindowBytes: 300 }
      const cluster = new RecordedCluster({ ...smallMessages, ...windows, tombstoneGraceMs: 500 })
      const [a, b] = cluster.join('a', 'b')
      for (const key of hosts(oldKeys, 'k')) b.gossip.set(key, 'x'.repeat(100))
      cluster.until(() => a.updates.length === oldKeys, 10_000)
      cluster.pause('a')
      // This value exceeds the reader's credit, so the later writes aren't sent to it either.
      b.gossip.set('large', 'x'.repeat(400))
      b.gossip.delete('k0')
      cluster.advanceBy(2000)
      b.gossip.set('last', true)
      cluster.leave('b')
      cluster.until(() => b.gossip.status === 'stopped', 10_000)
      cluster.resume('a')
      cluster.advanceBy(100)
      expect(a.statuses.b).toBe('left')
      return a
    }

    it('as a full copy of the map', () => {
      expect([...readerAfterPause(20).gossip.entries('b').keys()]).toEqual([
        ...hosts(20, 'k').slice(1),
        'large',
        'last',
      ])
    })

    it("only if the map is small enough, so the reader doesn't start a resync that it can't finish [slow]", () => {
      expect(readerAfterPause(120).state.peers.get('b')).toMatchObject({ maxVersion: 120, resync: undefined })
    })
  })
})

describe('a node that leaves with a backlog of writes', () => {
  /** Has the last node write 25 messages' worth and leave. Returns how long that took, and the first node. */
  const leave = (size: number, disturb: (cluster: SimulatedCluster) => void, resumeMs = Infinity) => {
    const cluster = new SimulatedCluster({ options: { limits: smallMessages } })
    const nodes = cluster.startMany(hosts(size))
    const reader = nodes[0]!
    const writer = nodes.at(-1)!
    cluster.advanceBy(3000)
    for (const key of hosts(300, 'k')) writer.set(key, 'x'.repeat(100))
    disturb(cluster)
    if (resumeMs < Infinity) cluster.scheduler.schedule(() => cluster.resume('n0'), resumeMs)
    void writer.leave()
    const tookMs = cluster.runUntil(() => writer.status === 'stopped', 30_000, 10)
    cluster.advanceBy(5000)
    return { tookMs, copied: reader.entries(writer.name).size }
  }

  it('waits out a pause of its only peer', () => {
    expect(leave(2, (cluster) => cluster.pause('n0'), 3000).copied).toBe(300)
  })

  it('waits out a pause if its other peer is draining', () => {
    const pauseAndDrain = (cluster: SimulatedCluster): void => {
      cluster.pause('n0')
      void cluster.gossip('n1').drain()
    }
    const { copied, tookMs } = leave(3, pauseAndDrain, 3000)
    expect(copied).toBe(300)
    expect(tookMs).toBeGreaterThan(3000)
  })

  it('waits only a second for a paused peer that can get the writes elsewhere', () => {
    expect(leave(3, (cluster) => cluster.pause('n0'), 3000)).toEqual({ tookMs: 1000, copied: 300 })
  })

  it('gives up on its only peer if that keeps hanging', () => {
    expect(leave(2, (cluster) => cluster.pause('n0')).tookMs).toBeLessThan(6000)
  })

  it("doesn't wait for a peer that has crashed", () => {
    expect(leave(2, (cluster) => cluster.crash('n0')).tookMs).toBeLessThan(100)
  })

  it('waits only `pauseToleranceMs` for a slow peer that can get the writes elsewhere', () => {
    const { tookMs } = leave(3, (cluster) => cluster.network.setLink('n2', 'n0', { bytesPerSecond: 3000 }))
    expect(tookMs).toBeLessThan(4500)
  })
})

describe('a leave message', () => {
  it('goes to `goodbyeFanout` peers, plus the last peer that started an exchange', () => {
    const cluster = new RecordedCluster({ goodbyeFanout: 2 })
    cluster.join(...hosts(6))
    const sent = cluster.recordMessages()
    cluster.leave('n5')
    cluster.advanceBy(100)
    const told = sent.filter((each) => each.from === 'n5' && deltasIn([each]).some(({ status }) => status === 'left'))
    const targets = new Set(told.map(({ to }) => to))
    expect([2, 3]).toContain(targets.size)
    expect(told).toHaveLength(2 * targets.size) // once over the open connection and once over a new one
  })

  it.each([
    { maxMessageBytes: 1400, maxEntryBytes: 300, joins: 4 },
    { maxMessageBytes: 65_536, joins: 100 },
  ])(
    'arrives even with $joins joins waiting to be gossiped and maxMessageBytes set to $maxMessageBytes',
    ({ joins, ...limits }) => {
      const cluster = new RecordedCluster({ ...limits, goodbyeFanout: 400 })
      const [a, b] = cluster.join('a', 'b')
      a.tell(...hosts(joins).map((name) => delta({ name })))
      cluster.leave('a')
      cluster.advanceBy(10)
      expect(b.statuses.a).toBe('left')
    },
  )

  it("also passes on another peer's leave that the sender has just heard about", () => {
    const cluster = new RecordedCluster()
    const [a, b, c] = cluster.join('a', 'b', 'c')
    cluster.network.partition(['b'])
    cluster.leave('b')
    a.tell(b.delta({ status: 'left' }))
    cluster.leave('a')
    cluster.advanceBy(100)
    expect(c.statuses).toEqual({ a: 'left', b: 'left' })
  })
})

describe('a peer whose leave message overtakes its join', () => {
  it.each([
    ['emits joined, set and left if it left after this node started', 4000, ['joined', 'set', 'left']],
    ['stays hidden if it left before this node started', 6000, []],
  ])('%s', (_, ageMs, expected) => {
    const [a] = new RecordedCluster().join('a')
    const kinds: string[] = []
    merge(a.gossip.updates$, a.gossip.membership$).subscribe(({ kind }) => kinds.push(kind))
    a.tell(delta({ status: 'left', ageMs, entries: [set(1, 'reload')] }))
    expect(kinds).toEqual(expected)
  })

  it("doesn't cause a failed peer to be evicted if it's hidden from the application", () => {
    const a = new RecordedCluster({ ...smallMessages, maxStateBytes: 2048 }).add('a')
    const entries = [1, 2, 3].map((version) => set(version, `k${version}`, 'x'.repeat(400)))
    a.tell(delta({ name: 'f', status: 'failed', entries }), delta({ name: 'l', status: 'left', ageMs: 10, entries }))
    expect(a.statuses).toEqual({ f: 'failed', l: 'left' })
  })

  it('still delivers a value to every node if it set the value just before leaving [slow]', async () => {
    const cluster = new RecordedCluster({}, { link: { latencyMs: 1, jitterMs: 1 } })
    const nodes = cluster.join(...hosts(10))
    for (const name of hosts(3, 'script')) {
      const { gossip } = cluster.add(name)
      await cluster.settle(gossip.ready())
      gossip.set('reload', true)
      await cluster.settle(gossip.leave())
      cluster.advanceBy(5000)
      expect(nodes.map((node) => node.updatesOf(name))).toEqual(nodes.map(() => ['set reload@1']))
    }
  })
})

test("resending batched writes doesn't delay a leave message on a slow link", () => {
  const cluster = new RecordedCluster()
  const [writer, ...readers] = cluster.join('a', 'b', 'c', 'd')
  const renew = (job: number) => writer.gossip.set(`lease:${job % 100}`, 'x'.repeat(1000), { ttlMs: 120_000 })
  for (let job = 0; job < 100; job++) renew(job)
  cluster.advanceBy(2000)
  cluster.network.setLinks({ latencyMs: 20, bytesPerSecond: 50_000 })
  for (let job = 0; job < 200; job++) {
    // Writes are only resent to a peer that hasn't acknowledged them, and only if they don't fit in one message.
    if (job === 110) cluster.network.setLink('d', 'a', { loss: 1 })
    renew(job)
    cluster.advanceBy(33)
  }
  cluster.leave('a')
  // The writer waits a second for `d`. Then the leave message's 16 KiB take a third of a second on each connection.
  const sent = cluster.messagesWithin(2000).filter(({ from, to }) => from === 'a' && to === 'd')
  const [goodbye, resent] = deltasIn(sent).filter(({ status }) => status === 'left')
  expect(goodbye!.toVersion).toBe(writer.state.own.maxVersion)
  expect(resent!.fromVersion).toBeLessThan(goodbye!.fromVersion)
  expect(readers.map((reader) => reader.eventsOf('a'))).toEqual(readers.map(() => ['joined', 'left']))
})

test.each([
  { peers: 'its only peer', size: 1 },
  { peers: 'its only peer over an encrypted connection', size: 1, encryptionKeys: [generateKey()] },
  { peers: 'one peer while two others hang', size: 3, hanging: 2 },
  { peers: '15 peers [slow]', size: 15 },
])(
  "just after a brief outage, a node's last write and leave message reach $peers",
  ({ size, hanging = 0, encryptionKeys }) => {
    const cluster = new SimulatedCluster({ options: { encryptionKeys } })
    const readers = cluster.startMany(hosts(size)).slice(hanging)
    const pod = cluster.start('pod', { machine: 'machine' })
    cluster.advanceBy(1000)
    pod.set('step', 'before')
    cluster.advanceBy(3000)
    cluster.network.isolate('machine')
    pod.set('step', 'during')
    cluster.advanceBy(1800)
    cluster.network.heal()
    for (const host of hosts(hanging)) cluster.pause(host)
    pod.set('step', 'last')
    cluster.leave('pod')
    cluster.advanceBy(500)
    cluster.network.isolate('machine') // a container's network disappears when it exits
    cluster.advanceBy(2000)
    for (const reader of readers) {
      expect(reader.peers.get(pod.name)?.status).toBe('left')
      expect(reader.value(pod.name, 'step')).toBe('last')
    }
  },
)

test("on a slow link, a leave message doesn't overtake a large batch of final writes", () => {
  const cluster = new SimulatedCluster({ link: { bytesPerSecond: 1_000_000 } })
  const [reader, writer] = cluster.startMany(['reader', 'writer'])
  cluster.advanceBy(1000)
  const kinds: string[] = []
  merge(reader.updates$, reader.membership$).subscribe(({ kind }) => kinds.push(kind))
  for (const key of hosts(200, 'k')) writer.set(key, 'x'.repeat(1000))
  cluster.leave('writer')
  cluster.advanceBy(1000)
  expect(kinds.indexOf('left')).toBe(200)
})
