import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { differences } from '../../../../src/tools/testing/views.js'
import { MembershipLog } from '../../../support/membership-log.js'

const failedGraceMs = 600_000

/**
 * Pauses the second node, then crashes the last one, which has 300 KB of state. Resumes the paused node once the others
 * have forgotten the crashed one.
 */
const afterLong = (count: number): { cluster: SimulatedCluster; still: string; dead: string } => {
  const names = Array.from({ length: count }, (_, i) => `n${i}`)
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 2, settings: { failedGraceMs } })
  const nodes = cluster.startMany(names)
  cluster.advanceBy(10_000)
  const still = 'n1'
  const dead = names.at(-1) as string
  for (let i = 0; i < 60; i++) nodes.at(-1)?.set(`k${i}`, 'x'.repeat(5000))
  cluster.advanceBy(20_000)
  cluster.pause(still)
  cluster.advanceBy(5000)
  cluster.gossip(dead).set('last', true) // spreads the last heartbeat to all nodes, so the paused node can't have a newer one
  cluster.advanceBy(100)
  cluster.crash(dead)
  cluster.advanceBy(failedGraceMs + 60_000)
  cluster.resume(still)
  cluster.advanceBy(30_000)
  return { cluster, still, dead: `${dead}:7000` }
}

describe('a node that was paused until the others forgot a dead peer', () => {
  it.each([6, 12])("doesn't keep sending the dead peer's state (%d nodes)", (count) => {
    const { cluster, still, dead } = afterLong(count)
    expect(cluster.gossip(still).peers.get(dead)?.status).toBe('failed')
    expect(cluster.gossip('n0').peers.has(dead)).toBe(false)
    let bytes = 0
    cluster.network.tap((message) => {
      bytes += messageBytes(message)
    })
    cluster.advanceBy(200_000)
    expect(bytes / 200 / (count - 1)).toBeLessThan(1000)
  })

  it("doesn't slow down a new node's join", () => {
    const { cluster } = afterLong(6)
    cluster.start('newcomer')
    expect(cluster.runUntil(() => differences(cluster).length === 0, 3000)).toBeDefined()
  })

  it.each([6, 12])('forgets the dead peer too, so digests are complete again (%d nodes)', (count) => {
    const { cluster, still, dead } = afterLong(count)
    cluster.advanceBy(failedGraceMs)
    expect(cluster.gossip(still).peers.has(dead)).toBe(false)
    const complete = new Set<boolean>()
    cluster.network.tap((message) => {
      if (message.type === 'digest' && message.rows.length > 2) complete.add(message.complete)
    })
    cluster.start('newcomer')
    cluster.advanceBy(1500)
    expect([...complete]).toEqual([true])
  })
})

describe('messages buffered during a local pause', () => {
  const rhythms = (cluster: SimulatedCluster): number[] =>
    [...cluster.node('n0').peers.all()].map((replica) => replica.liveness.intervals.meanMs)

  it.each([
    ['one long pause', 300_000, 1],
    ['many short pauses', 3000, 100],
  ])("don't skew the measured heartbeat intervals after %s", (_, pauseMs, times) => {
    const cluster = new SimulatedCluster({ seed: 1, link: { latencyMs: 2 } })
    cluster.startMany(['n0', 'n1', 'n2'])
    cluster.advanceBy(60_000)
    const before = rhythms(cluster)
    for (let i = 0; i < times; i++) {
      cluster.pause('n0')
      cluster.advanceBy(pauseMs)
      cluster.resume('n0')
      cluster.advanceBy(100)
    }
    cluster.advanceBy(10_000)
    for (const [i, meanMs] of rhythms(cluster).entries()) expect(meanMs).toBeGreaterThan(0.8 * (before[i] as number))
  })

  it("don't cause a false failure, even with a low phi threshold", () => {
    const options = {
      phiDistribution: 'exponential',
      phiWindow: 10,
      heartbeatIntervalMs: 100,
      suspectPhi: 8,
    } as const
    const cluster = new SimulatedCluster({ seed: 1, link: { latencyMs: 2 }, settings: options })
    const [observer] = cluster.startMany(['n0', 'n1'])
    cluster.advanceBy(60_000)
    cluster.pause('n0')
    cluster.advanceBy(60_000)
    cluster.resume('n0')
    const failed: string[] = []
    observer.failures$.subscribe(({ kind, peer }) => failed.push(`${kind} ${peer}`))
    cluster.advanceBy(60_000)
    expect(failed).toEqual([])
  })
})

describe('a node that was paused until the others declared it failed', () => {
  it.each([10, 60])('recovers on all peers within 0.5 s of resuming (%d nodes)', (count) => {
    const cluster = new SimulatedCluster({ seed: 1, link: { latencyMs: 2, jitterMs: 2 } })
    cluster.startMany(Array.from({ length: count }, (_, i) => `n${i}`))
    cluster.advanceBy(30_000)
    const others = cluster.names.filter((name) => name !== 'n3')
    const statuses = (): (string | undefined)[] =>
      others.map((name) => cluster.gossip(name).peers.get('n3:7000')?.status)
    cluster.pause('n3')
    cluster.advanceBy(4000)
    expect(statuses()).toEqual(others.map(() => 'alive'))
    expect(cluster.runUntil(() => statuses().every((status) => status === 'failed'), 6000)).toBeDefined()
    cluster.resume('n3')
    cluster.advanceBy(500)
    expect(statuses()).toEqual(others.map(() => 'alive'))
    cluster.advanceBy(30_000)
    expect(statuses()).toEqual(others.map(() => 'alive'))
  })
})

const names = Array.from({ length: 30 }, (_, i) => `n${i}`)

/** Pauses two nodes for `pauseMs` every two seconds, for ten minutes. Returns the peers that were declared failed. */
const failedWhilePausing = (pauseMs: number) => {
  const log = new MembershipLog()
  const cluster = new SimulatedCluster({ link: { latencyMs: 2, jitterMs: 2, loss: 0.05 }, watch: log.watch })
  cluster.startMany(names)
  cluster.advanceBy(30_000)
  for (let i = 0; i < 300; i++) {
    for (const name of ['n3', 'n17']) cluster.pause(name)
    cluster.advanceBy(pauseMs)
    for (const name of ['n3', 'n17']) cluster.resume(name)
    cluster.advanceBy(2000 - pauseMs)
  }
  return log.of('failed')
}

describe('local pauses that are too short to detect', () => {
  it('cause no false failures on any node', () => {
    expect(failedWhilePausing(900)).toEqual([])
  })
})

test.each([0, 3000])(
  "a node doesn't count its own one-minute pause against a peer that was already silent for %i ms",
  (silentMs) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 2 } })
    const [a] = cluster.startMany(['a', 'b'])
    cluster.advanceBy(15_000)
    const failed: string[] = []
    a.failures$.subscribe(({ peer }) => failed.push(peer))
    cluster.pause('b')
    cluster.advanceBy(silentMs)
    cluster.pause('a')
    cluster.advanceBy(60_000)
    cluster.resume('a')
    cluster.advanceBy(3900 - silentMs)
    cluster.resume('b')
    cluster.advanceBy(10_000)
    expect(failed).toEqual([])
  },
)
