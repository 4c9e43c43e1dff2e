import type { Gossip, MembershipEvent } from '../../../../src/gossip/index.js'
import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'
import { differences, SimulatedCluster } from '../../../../src/tools/testing/index.js'

const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)

const started = (count: number, seed = 1, settings = {}): SimulatedCluster => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed, settings })
  cluster.startMany(names('old', count))
  cluster.advanceBy(20_000)
  return cluster
}

const eventsOf = (gossip: Gossip): MembershipEvent[] => {
  const events: MembershipEvent[] = []
  gossip.membership$.subscribe((event) => events.push(event))
  return events
}

const kindsAbout = (name: string, events: readonly MembershipEvent[]): string[] =>
  events.filter(({ peer }) => peer === `${name}:7000`).map(({ kind }) => kind)

/** Returns the bytes sent during three idle minutes, including those sent to dead addresses. */
const idleBytes = (cluster: SimulatedCluster): number => {
  let bytes = 0
  cluster.advanceBy(20_000)
  cluster.network.tap((message) => {
    bytes += messageBytes(message)
  })
  cluster.advanceBy(180_000)
  return bytes
}

describe('a cluster that has replaced 30 pods', () => {
  it.each([
    [3, 'leave'],
    [3, 'crash'],
    [12, 'leave'],
    [12, 'crash'],
  ] as const)('has less than 1.2x its original idle traffic (%d nodes, pods %s)', (count, end) => {
    const cluster = started(count)
    const bytesBefore = idleBytes(cluster)
    for (const name of names('pod', 30)) {
      cluster.start(name)
      cluster.advanceBy(2000)
      cluster[end](cluster.names.at(-2)!)
      cluster.advanceBy(18_000)
    }
    expect(idleBytes(cluster) / bytesBefore).toBeLessThan(1.2)
  })
})

test("a small cluster's idle traffic stays low while it garbage-collects 30 tombstones", () => {
  const cluster = started(3)
  const bytesBefore = idleBytes(cluster)
  for (const key of names('key', 30)) {
    cluster.gossip('old0').set(key, true)
    cluster.gossip('old0').delete(key)
    cluster.advanceBy(20_000)
  }
  expect(idleBytes(cluster) / bytesBefore).toBeLessThan(1.2)
})

test('a peer that left is forgotten after a minute, along with its values, but a failed peer is kept', () => {
  const cluster = started(4)
  for (const name of ['old2', 'old3']) cluster.gossip(name).set('key', name)
  cluster.advanceBy(1000)
  cluster.leave('old2')
  cluster.crash('old3')
  const values = () => ['old2', 'old3'].map((name) => cluster.gossip('old0').value(`${name}:7000`, 'key'))
  cluster.advanceBy(55_000)
  expect(values()).toEqual(['old2', 'old3'])
  cluster.advanceBy(10_000)
  expect(values()).toEqual([undefined, 'old3'])
})

/** With 1 kB digests, 40 nodes send partial digests, just as a few hundred nodes would with the default size. */
const sizes = [
  { count: 5, settings: {} },
  { count: 12, settings: {} },
  { count: 40, settings: { maxDigestBytes: 1024 } },
]

describe.each(sizes)('in a cluster of $count, if a node misses a deploy', ({ count, settings }) => {
  /**
   * Pauses or partitions `old1` while `old2` and `old3` leave. Two new nodes start just before it returns, too late to
   * have heard of the nodes that left.
   */
  const afterDeploy = (seed: number, awayMs: number, fault: 'pause' | 'partition') => {
    const cluster = started(count, seed, settings)
    const events = eventsOf(cluster.gossip('old1'))
    if (fault === 'pause') cluster.pause('old1')
    else cluster.network.partition(['old1'], [...cluster.names.filter((name) => name !== 'old1'), 'new0', 'new1'])
    cluster.advanceBy(10_000)
    for (const name of ['old2', 'old3']) cluster.leave(name)
    cluster.advanceBy(awayMs)
    const eventsOfNew = cluster.startMany(['new0', 'new1']).map(eventsOf)
    cluster.advanceBy(3000)
    if (fault === 'pause') cluster.resume('old1')
    else cluster.network.heal()
    cluster.advanceBy(65_000)
    return { cluster, events, eventsOfNew: eventsOfNew.flat() }
  }

  it.each([40_000, 80_000])(
    "because of a %d ms pause, it sees the old peers leave and doesn't resurrect them",
    (awayMs) => {
      for (let seed = 1; seed <= 40 / count; seed++) {
        const { cluster, events, eventsOfNew } = afterDeploy(seed, awayMs, 'pause')
        for (const name of ['old2', 'old3']) {
          expect(kindsAbout(name, events)).toEqual(['left', 'forgotten'])
          expect(kindsAbout(name, eventsOfNew)).toEqual([])
        }
        expect(differences(cluster)).toEqual([])
      }
    },
  )

  it('because of a partition, it later learns that the old peers left', () => {
    for (let seed = 1; seed <= 40 / count; seed++) {
      const { cluster, events, eventsOfNew } = afterDeploy(seed, 80_000, 'partition')
      for (const name of ['old2', 'old3']) {
        expect(kindsAbout(name, events)).toEqual(['failed', 'left', 'forgotten'])
        expect(kindsAbout(name, eventsOfNew)).toEqual([])
      }
      expect(differences(cluster)).toEqual([])
    }
  })
})

// A paused process would find the leave messages in its sockets, but a suspended machine receives nothing.
test('if 15 peers leave while a node is suspended, it reports them as left, not failed, even with partial digests', () => {
  const cluster = started(40, 1, { maxDigestBytes: 1024 })
  const events = eventsOf(cluster.gossip('old1'))
  cluster.pause('old1')
  cluster.network.partition(['old1'])
  cluster.advanceBy(10_000)
  for (const name of cluster.names.slice(-15)) cluster.leave(name)
  cluster.advanceBy(35_000)
  cluster.network.heal()
  cluster.resume('old1')
  cluster.advanceBy(15_000)
  expect(events.map(({ kind }) => kind)).toEqual(Array(15).fill('left'))
})

// During the second half of its grace period, a peer is still stored but no longer gossiped. Its next generation must
// spread anyway.
test.each([
  [2, 'leave', 10_000],
  [2, 'leave', 40_000],
  [8, 'leave', 40_000],
  [8, 'crash', 20_000],
  [8, 'crash', 40_000],
] as const)(
  "a node that restarts before it's forgotten is accepted within 5 s (%d nodes, %s %d ms earlier)",
  (count, end, goneMs) => {
    const cluster = started(count - 1, 1, { failedGraceMs: 60_000 })
    const options = { name: 'gone' }
    cluster.start('gone', { options })
    cluster.advanceBy(5000)
    cluster[end]('gone')
    cluster.advanceBy(goneMs)
    expect(cluster.gossip('old0').peers.get('gone')?.status).toBe(end === 'leave' ? 'left' : 'failed')
    cluster.start(end === 'leave' ? 'gone' : 'elsewhere', { options }).set('role', 'worker')
    cluster.advanceBy(5000)
    expect(differences(cluster)).toEqual([])
  },
)
