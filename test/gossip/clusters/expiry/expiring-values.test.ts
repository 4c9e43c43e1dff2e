import { simulationEpochMs } from '../../../../src/tools/testing/index.js'
import { delta, row, set } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'

const day = 86_400_000

describe('a value with a TTL', () => {
  /** Creates a reader that logs each update with its time. The tests send it peer p's values at time 0. */
  const reader = (clockOffsetMs = 0) => {
    const cluster = new RecordedCluster()
    const a = cluster.add('a', { clockOffsetMs })
    const log: string[] = []
    a.gossip.updates$.subscribe(({ kind, key }) => log.push(`${cluster.nowMs} ${kind} ${key}`))
    return { cluster, a, log }
  }

  it('expires at its own deadline, to the millisecond', () => {
    const { cluster, a, log } = reader()
    a.tell(delta({ entries: [set(1, 'x', 1, 8), set(2, 'y', 2, 6), set(3, 'z', 3, 7)] }))
    cluster.advanceBy(100)
    expect(log.slice(3)).toEqual(['6 expired y', '7 expired z', '8 expired x'])
    expect(a.updates.at(-1)).toMatchObject({ peer: 'p', previous: 1, version: 1 })
  })

  it('gets a new deadline when rewritten with a TTL, and stops expiring when rewritten without one', () => {
    const { cluster, a, log } = reader()
    a.tell(delta({ entries: [set(1, 'longer', 1, 50), set(2, 'lasting', 1, 50)] }))
    cluster.advanceBy(40)
    a.tell(delta({ fromVersion: 2, entries: [set(3, 'longer', 1, 50), set(4, 'lasting', 1)] }))
    cluster.advanceBy(200)
    expect(log.slice(4)).toEqual(['90 expired longer'])
  })

  it.each([day, -day])("keeps its deadline when the reader's wall clock jumps by %i ms", (stepMs) => {
    const { cluster, a, log } = reader()
    a.tell(delta({ entries: [set(1, 'k', 1, 2000)] }))
    cluster.time('a').step(stepMs)
    cluster.advanceBy(3000)
    expect(log).toEqual(['0 set k', '2000 expired k'])
  })

  it('expires on time even if its timer fires early', () => {
    const { cluster, a } = reader()
    const time = cluster.time('a')
    const schedule = time.schedule.bind(time)
    jest
      .spyOn(time, 'schedule')
      .mockImplementation((work, ms = 0, state) => schedule(work, Math.max(0.01, 0.95 * ms), state))
    a.tell(delta({ entries: [set(1, 'k', 1, 50)] }))
    expect(cluster.until(() => a.updates.length === 2, 52, 1)).toBeGreaterThanOrEqual(50)
  })

  it("reports `expiresAt` in the reader's wall-clock time", () => {
    const { a } = reader(day)
    a.tell(delta({ entries: [set(1, 'k', 1, 10_000)] }))
    expect(a.updates[0]?.expiresAt).toBe(simulationEpochMs + day + 10_000)
  })

  it('is forwarded with its remaining TTL, then as a tombstone with the same version once expired', () => {
    const cluster = new RecordedCluster()
    const [a, b] = cluster.join('a', 'b')
    for (const { gossip } of [a, b]) gossip.set('k', 1, { ttlMs: 100 })
    a.tell(b.delta({ entries: [set(1, 'k', 1, 100)] }))
    const sentAfter = (ms: number) => {
      cluster.advanceBy(ms)
      return a.replyTo([row({ name: 'teller' })]).deltas.flatMap(({ entries }) => entries)
    }
    expect(sentAfter(30)).toMatchObject(Array(2).fill({ kind: 'set', version: 1, remainingMs: 70 }))
    expect(sentAfter(70)).toMatchObject(Array(2).fill({ kind: 'expired', version: 1, value: null }))
  })

  it('frees its space for other values when it expires', () => {
    const cluster = new RecordedCluster({ maxStateBytes: 10_000 })
    const a = cluster.add('a')
    a.tell(delta({ entries: [set(1, 'k', 'x'.repeat(8000), 50)] }))
    cluster.advanceBy(50)
    a.tell(delta({ name: 'q', entries: [set(1, 'k', 'x'.repeat(8000))] }))
    expect([a.reported('limit-exceeded'), a.updatesOf('q')]).toEqual([[], ['set k@1']])
  })
})

describe('a value with a TTL sent to a paused node', () => {
  /** Sets a lease on a while b is paused, then resumes b so that it reads the messages buffered in its sockets. */
  const readAfterPause = (leaseMs: number) => {
    const cluster = new RecordedCluster()
    const [a, b] = cluster.join('a', 'b')
    cluster.pause('b')
    a.gossip.set('lease', 1, { ttlMs: leaseMs })
    cluster.advanceBy(3500)
    cluster.resume('b')
    return { cluster, b }
  }

  it('is never emitted if it expired during the pause', () => {
    const { cluster, b } = readAfterPause(3000)
    cluster.advanceBy(10_000)
    expect(b.updates).toEqual([])
  })

  it('arrives after the pause if it is still valid, and expires on time', () => {
    const { cluster, b } = readAfterPause(8000)
    cluster.advanceBy(1500)
    expect(b.valuesOf('a')).toEqual({ lease: 1 })
    cluster.advanceBy(3500)
    expect(b.valuesOf('a')).toEqual({})
  })

  it('arrives even if the node runs for only 300 ms between pauses [slow]', () => {
    const cluster = new RecordedCluster()
    const [a, , c] = cluster.join('a', 'b', 'c')
    a.gossip.set('lasting', 1)
    a.gossip.set('lease', 2, { ttlMs: day })
    for (let i = 0; i < 20; i++) {
      cluster.pause('c')
      cluster.advanceBy(1600)
      cluster.resume('c')
      cluster.advanceBy(300)
    }
    expect(c.valuesOf('a')).toEqual({ lasting: 1, lease: 2 })
  })

  it('arrives along with the other final writes when its writer leaves', () => {
    const cluster = new RecordedCluster()
    const [a, b] = cluster.join('a', 'b')
    cluster.pause('b')
    a.gossip.set('lasting', 1)
    a.gossip.set('lease', 2, { ttlMs: day })
    cluster.leave('a')
    cluster.advanceBy(2000)
    cluster.resume('b')
    cluster.advanceBy(10_000)
    expect([b.eventsOf('a'), b.valuesOf('a')]).toMatchObject([['joined', 'left'], { lasting: 1, lease: 2 }])
  })
})

// A pending expiry holds a reference to its map, possibly for years, so the map must be emptied to free its memory.
describe("a node clears a peer's map, even with an expiry still pending,", () => {
  const held = () => {
    const cluster = new RecordedCluster({ failedGraceMs: 5000 })
    const [a, b] = cluster.join('a', 'b')
    a.gossip.set('lease', 2, { ttlMs: 365 * day })
    cluster.advanceBy(100)
    const map = b.state.peers.get('a')!.entries
    expect(map.size).toBe(1)
    return { cluster, a, b, map }
  }

  it.each([
    ['restarts', 'restart'],
    ['is forgotten', 'crash'],
  ] as const)('when that peer %s', (_, fault) => {
    const { cluster, map } = held()
    cluster[fault]('a')
    cluster.advanceBy(10_000)
    expect(map.size).toBe(0)
  })
})

describe('when a lease expires,', () => {
  it('a reader that got the write late over a stalled connection still sees it expire', () => {
    const cluster = new RecordedCluster()
    const [reader, writer] = cluster.join('reader', 'writer')
    cluster.network.partition(['writer'])
    writer.gossip.set('lease', 'job-1', { ttlMs: 2000 })
    // Heal well before the transport would replace the connection, which would lose the push.
    cluster.advanceBy(2500)
    cluster.network.heal()
    // Keep the reader from fetching the expiry before the push arrives.
    cluster.network.setLink('reader', 'writer', { loss: 1 })
    cluster.until(() => reader.updates.length > 0, 10_000)
    cluster.network.heal()
    cluster.advanceBy(2000)
    expect(reader.updatesOf('writer')).toEqual(['set lease@1', 'expired lease@2'])
  })

  it('the writer gives the expiry a new version if it wrote the lease just before a peer failed', () => {
    const cluster = new RecordedCluster()
    const [, writer] = cluster.join('reader', 'writer')
    cluster.network.partition(['writer'])
    while (writer.statuses['reader'] === 'alive') {
      writer.gossip.set('lease', 'job-1', { ttlMs: 1000 })
      cluster.advanceBy(10)
    }
    const { maxVersion } = writer.state.own
    cluster.advanceBy(1000)
    expect(writer.state.own.maxVersion).toBe(maxVersion + 1)
  })

  it('the writer gives the expiry a new version if a peer is unresponsive but not yet declared failed', () => {
    const cluster = new RecordedCluster()
    const [, writer] = cluster.join('reader', 'writer')
    cluster.pause('reader')
    writer.gossip.set('lease', 'job-1', { ttlMs: 3000 })
    cluster.advanceBy(3000)
    expect([writer.statuses, writer.state.own.maxVersion]).toEqual([{ reader: 'alive' }, 2])
  })

  it("the writer doesn't give the expiry a new version if all live peers are responding", () => {
    const cluster = new RecordedCluster()
    const [, writer] = cluster.join('reader', 'writer', 'crashed')
    cluster.crash('crashed')
    cluster.advanceBy(5000)
    writer.gossip.set('lease', 'job-1', { ttlMs: 5000 })
    cluster.advanceBy(6000)
    expect(writer.state.own.maxVersion).toBe(1)
  })
})
