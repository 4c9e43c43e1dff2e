import { SimulatedCluster, type SimulatedClusterOptions } from '../../../../src/tools/testing/index.js'
import { MembershipLog } from '../../../support/membership-log.js'

/** Small digests and few probers make dozens of nodes behave like thousands. */
const small = { maxDigestBytes: 1024, probers: 10 }

const hosts = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`)

/** Creates a settled cluster, then starts recording its membership events and counting its suspicions. */
const settled = (count: number, { settings = {}, seed = 3 }: SimulatedClusterOptions = {}, settleMs = 20_000) => {
  const log = new MembershipLog()
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 2, jitterMs: 2 }, settings, watch: log.watch })
  cluster.startMany(hosts(count))
  cluster.runUntilSettled()
  cluster.advanceBy(settleMs)
  log.seen.length = 0
  const told = { suspicions: 0 }
  cluster.network.tap((message) => {
    if (message.type === 'rumor' && message.suspicions !== undefined) told.suspicions += 1
  })
  return { cluster, log, told }
}

const statusOf = (cluster: SimulatedCluster, observer: string, peer: string) =>
  cluster.gossip(observer).peers.get(`${peer}:7000`)?.status

describe('a crash', () => {
  it('is detected by all nodes in a cluster of 120 within 10 s, even with small digests', () => {
    const { cluster, log } = settled(120, { settings: small })
    cluster.crash('n7')
    const isSeen = () => cluster.names.every((name) => statusOf(cluster, name, 'n7') === 'failed')
    expect(cluster.runUntil(isSeen, 10_000)).toBeDefined()
    cluster.advanceBy(10_000)
    expect(new Set(log.of('failed'))).toEqual(new Set(['n7:7000']))
    expect(log.of('recovered')).toEqual([])
  })

  it("raises suspicions that the crashed node's last heartbeats can't refute, in an idle cluster of 200", () => {
    const { cluster } = settled(200, {}, 30_000)
    const { heartbeat } = cluster.node('n7').own
    const suspected = new Set<number>()
    cluster.network.tap((message) => {
      if (message.type === 'rumor') for (const report of message.suspicions ?? []) suspected.add(report.heartbeat)
    })
    cluster.crash('n7')
    const isSeen = () => cluster.names.every((name) => statusOf(cluster, name, 'n7') === 'failed')
    expect(cluster.runUntil(isSeen, 1500)).toBeDefined()
    expect(Math.min(...suspected)).toBeGreaterThanOrEqual(heartbeat)
  })

  it('produces a `failed` event with nonzero evidence.reporters on every surviving node', () => {
    const { cluster, log } = settled(50, { settings: small })
    cluster.crash('n7')
    cluster.advanceBy(15_000)
    const failures = log.seen.flatMap(({ event }) => (event.kind === 'failed' ? [event] : []))
    expect(failures).toHaveLength(49)
    for (const { evidence } of failures) expect(evidence.reporters).toBeGreaterThan(0)
  })
})

describe('a peer paused for 4 s in a cluster of 100', () => {
  it('is suspected but never declared failed, and all suspicions are cleared', () => {
    const { cluster, log, told } = settled(100, { settings: small })
    for (const name of ['n3', 'n40', 'n77']) {
      cluster.pause(name)
      cluster.advanceBy(4000)
      cluster.resume(name)
      cluster.advanceBy(11_000)
    }
    expect(told.suspicions).toBeGreaterThan(0)
    expect(log.seen).toEqual([])
    const suspected = cluster.names.flatMap((name) =>
      [...cluster.node(name).peers.live].map((peer) => peer.liveness.suspicion),
    )
    expect(suspected.filter((suspicion) => suspicion !== undefined)).toEqual([])
  })
})

describe('after a partition heals,', () => {
  it.each([
    ['120 nodes split in half', 120, 60, 25, 3, {}, 15],
    ['20 of 200 nodes cut off', 200, 20, 40, 2, {}, 15],
    ['120 nodes split in half, with 1 KiB digests', 120, 60, 25, 3, { maxDigestBytes: 1024 }, 60],
  ])('all nodes reconnect in time, without further failures: %s', (_, count, few, splitS, seed, settings, withinS) => {
    const { cluster, log } = settled(count, { seed, settings })
    cluster.network.partition(cluster.names.slice(0, few), cluster.names.slice(few))
    cluster.advanceBy(splitS * 1000)
    expect(log.of('failed').length).toBeGreaterThan(few * (count - few))
    log.seen.length = 0
    cluster.network.heal()
    const isWhole = () => cluster.names.every((name) => cluster.node(name).peers.live.size === count - 1)
    expect(cluster.runUntil(isWhole, withinS * 1000)).toBeDefined()
    cluster.advanceBy(8000)
    expect(log.of('failed')).toEqual([])
  })
})

describe('two nodes that cannot reach each other', () => {
  it('raise no suspicions, because other nodes can reach both', () => {
    const { cluster, log, told } = settled(60, { settings: small })
    cluster.network.cut('n3', 'n5')
    cluster.advanceBy(120_000)
    expect(log.seen).toEqual([])
    expect(told.suspicions).toBe(0)
  })
})

describe('two nodes with slow heartbeats that cannot reach each other', () => {
  it.each([1, 2])('raise no suspicions, because indirect probes succeed (seed %d)', (seed) => {
    const { cluster, told } = settled(30, { seed, settings: { ...small, heartbeatIntervalMs: 10_000 } }, 70_000)
    cluster.network.cut('n3', 'n5')
    cluster.advanceBy(320_000)
    expect(told.suspicions).toBe(0)
  })
})

describe('20 s after an 8-second partition heals,', () => {
  it('no peer is still marked as failed', () => {
    const { cluster, log } = settled(60, { settings: small })
    cluster.network.partition(hosts(20))
    cluster.advanceBy(8000)
    cluster.network.heal()
    const isWhole = () => cluster.names.every((name) => cluster.node(name).peers.live.size === 59)
    expect(log.of('failed').length).toBeGreaterThan(0)
    expect(cluster.runUntil(isWhole, 20_000)).toBeDefined()
    log.seen.length = 0
    cluster.advanceBy(30_000)
    expect(log.seen).toEqual([])
  })
})

describe('if a node restarts within half a second,', () => {
  it('its peers emit `restarted` rather than `failed`', () => {
    const { cluster, log } = settled(60, { settings: small })
    for (const name of ['n4', 'n30']) {
      cluster.crash(name)
      cluster.advanceBy(500)
      cluster.restart(name)
      cluster.advanceBy(8000)
    }
    expect(log.of('failed')).toEqual([])
    expect(log.of('restarted')).toHaveLength(2 * 59)
    expect(log.seen.filter(({ event }) => event.kind === 'restarted' || event.kind === 'joined')).toEqual(log.seen)
  })
})
