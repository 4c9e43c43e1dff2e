import type { Pressure } from '../../../../src/gossip/core/state/events.js'
import { minProbingMs } from '../../../../src/gossip/core/state/tuning.js'
import type { LinkRule } from '../../../../src/tools/testing/link.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { differences } from '../../../../src/tools/testing/views.js'

const value = 'x'.repeat(100)
const slow = { bytesPerSecond: 50_000 }
const keys = 1000

/** Starts one node per letter in `names`, and applies the link rule once they've joined. */
const start = (names: string, link: Partial<LinkRule> = {}, inputCostMs = 0, seed = 3) => {
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 2 }, inputCostMs })
  const nodes = cluster.startMany(Array.from(names))
  cluster.advanceBy(5000)
  cluster.network.setLinks(link)
  /** The kinds of problem seen so far, such as failures, suspicions and write-pressure warnings. */
  const troubles = new Set<string>()
  /** Counts updates by direction. For example, `a>b` counts the updates that b has received from a. */
  const counts = new Map<string, number>()
  const count = (way: string) => counts.set(way, (counts.get(way) ?? 0) + 1)
  cluster.network.tap((message) => 'suspicions' in message && message.suspicions && troubles.add('suspicion'))
  for (const node of nodes) {
    node.failures$.subscribe(() => troubles.add('failure'))
    node.diagnostics$.subscribe(({ kind }) => kind === 'write-pressure' && troubles.add(kind))
    node.updates$.subscribe(({ peer }) => count(`${peer[0]}>${node.name[0]}`))
  }
  let tick = 0
  /**
   * Makes each node write to its keys round-robin, at the given rate per second. Returns a function that gives the
   * updates received per second in a direction such as `a>b`.
   */
  const write = (seconds: number, rates: Record<string, number>, eachTick = (): unknown => undefined) => {
    counts.clear()
    for (const end = tick + 50 * seconds; tick < end; tick++) {
      for (const [name, rate] of Object.entries(rates)) {
        for (let i = (tick * rate) / 50; i < ((tick + 1) * rate) / 50; i++) {
          cluster.gossip(name).set(`k${i % keys}`, [tick, value])
        }
      }
      eachTick()
      cluster.advanceBy(20)
    }
    const arrived = new Map(counts)
    return (way: string): number => (arrived.get(way) ?? 0) / seconds
  }
  const pressure = (name: string): Pressure => cluster.node(name).writes.pressure
  return { cluster, a: nodes[0]!, b: nodes[1]!, write, pressure, troubles }
}

describe('on an idle network,', () => {
  test.each([150, 250, 900, 10_000])('a burst of %i values arrives within 200 ms without write pressure', (count) => {
    const { cluster, a, b, troubles } = start('abc')
    for (let i = 0; i < count; i++) a.set(`user-${i}`, value)
    cluster.advanceBy(200)
    expect([b.entries(a.name).size, ...troubles]).toEqual([count])
  })

  test('5,000 leases can all be renewed at the same time without any expiring', () => {
    const { cluster, a, b, troubles } = start('ab')
    b.updates$.subscribe(({ kind }) => kind === 'expired' && troubles.add(kind))
    for (let round = 0; round < 4; round++) {
      for (const node of [a, b]) for (let i = 0; i < 5000; i++) node.set(`user-${i}`, value, { ttlMs: 15_000 })
      cluster.advanceBy(10_000)
    }
    expect([b.entries(a.name).size, ...troubles]).toEqual([5000])
  })

  test.each(['a', 'b'])("a 1.5 s stall on node %s isn't mistaken for congestion", (stalled) => {
    const { cluster, a, write, pressure, troubles } = start('ab')
    for (let i = 0; i < 5000; i++) a.set(`user-${i}`, value)
    cluster.advanceBy(10) // in the middle of the burst
    cluster.pause(stalled)
    write(1.5, stalled === 'a' ? {} : { a: 1000 })
    cluster.resume(stalled)
    write(0.5, { a: 1000 })
    cluster.advanceBy(50)
    expect([pressure('a').limitPerSecond, troubles.has('write-pressure'), ...differences(cluster)]).toEqual([
      Infinity,
      false,
    ])
  })

  test('a writer sends a paused peer only one window of data and a few announcements, no matter how much it writes', () => {
    const { cluster, write } = start('ab')
    cluster.pause('b')
    const before = cluster.network.traffic.rumorBytes
    write(3, { a: 2000 })
    expect(cluster.network.traffic.rumorBytes - before).toBeLessThan(25_000)
  })
})

describe('on 50 kB/s links,', () => {
  test('200 writes per second arrive without being throttled', () => {
    const { write, troubles } = start('abc', slow)
    expect(write(10, { a: 200 })('a>c')).toBeGreaterThan(195)
    expect([...troubles]).toEqual([])
  })

  const rates = { a: 500, b: 2000, c: 50 }

  // A link carries about 395 writes a second.
  test.each([1, 2, 4, 6])(
    'two busy writers use over 85 percent of their links to each other and to a quiet peer (seed %i)',
    (seed) => {
      const { write } = start('abc', slow, 0, seed)
      write(6, rates)
      const arrived = write(10, rates)
      expect(Math.min(...['a>b', 'b>a', 'a>c', 'b>c'].map(arrived))).toBeGreaterThan(0.85 * 395)
    },
  )

  test.each([200, 350])('%i writes per second with 5%% packet loss cause no suspicions', (rate) => {
    const { cluster, write, troubles } = start('abc', { loss: 0.05 })
    cluster.advanceBy(30_000)
    cluster.network.setLinks(slow)
    expect(write(12, { a: rate })('a>c')).toBeGreaterThan(180)
    expect([troubles.has('suspicion'), troubles.has('failure')]).toEqual([false, false])
  })

  test('writers share bandwidth fairly, cause no suspicions, and recover once the limit is lifted', () => {
    const { cluster, write, pressure, troubles } = start('abc', slow)
    write(6, rates)
    cluster.network.traffic.slowestMs = 0
    const congested = write(10, rates)
    expect(congested('b>c') / congested('a>c')).toBeCloseTo(1, 0)
    expect(congested('c>a')).toBeCloseTo(50, -1)
    expect(pressure('b').limitPerSecond).toBeCloseTo(congested('b>c'), -2)
    expect(pressure('b').waitingKeys).toBeGreaterThan(keys / 2)
    expect(cluster.network.traffic.slowestMs).toBeLessThan(minProbingMs)
    expect([...troubles]).toEqual(['write-pressure'])

    cluster.network.setLinks({ bytesPerSecond: Infinity })
    write(1, rates)
    expect(pressure('b')).toMatchObject({ limitPerSecond: Infinity, waitingKeys: 0 })
    expect(write(2, rates)('b>c')).toBe(2000) // 2 s is a whole number of batches, so the rate is exact
  })

  test("a constantly changing key isn't starved", () => {
    const { a, b, write } = start('ab', slow)
    const seen: unknown[] = []
    b.updates$.subscribe(({ key, value }) => key === 'hot' && seen.push(value))
    let hot = 0
    write(5, { a: 2000 }, () => a.set('hot', hot++))
    seen.length = 0
    write(10, { a: 2000 }, () => a.set('hot', hot++))
    expect(seen.length).toBeGreaterThanOrEqual(3)
  })

  test('a new node downloads a large state without causing suspicions', () => {
    const { cluster, a, troubles } = start('ab')
    for (let i = 0; i < 3000; i++) a.set(`user-${i}`, value)
    cluster.advanceBy(1000)
    cluster.network.setLinks(slow)
    const newcomer = cluster.start('c')
    cluster.runUntil(() => newcomer.status === 'ready', 15_000)
    expect([newcomer.entries(a.name).size, ...troubles]).toEqual([3000])
  })
})

test('a slow peer receives as much as its link allows, without delaying the others', () => {
  const { cluster, write, troubles } = start('abc')
  for (const from of 'ab') cluster.network.setLink(from, 'c', slow)
  const arrived = write(10, { a: 2000 })
  expect(arrived('a>b')).toBeGreaterThan(1990)
  expect(arrived('a>c')).toBeGreaterThan(300)
  expect([...troubles]).toEqual([])
})

test('writers get equal throughput, and no node is declared failed, when each message takes 5 ms of CPU', () => {
  const { cluster, write, troubles } = start('abc', {}, 5)
  const arrived = write(10, { a: 1000, b: 1000 })
  expect(arrived('a>c') / arrived('b>c')).toBeCloseTo(1, 1)
  expect(troubles).not.toContain('failure')
  expect(cluster.runUntil(() => differences(cluster).length === 0, 2000, 500)).toBeDefined()
})

test('a busy writer does not delay a quiet one behind the same slow link', () => {
  const { cluster, write } = start('abcd')
  for (const writer of 'ab') {
    cluster.network.cut(writer, 'd')
    cluster.network.cut('d', writer)
  }
  cluster.network.setLink('c', 'd', slow)
  write(3, { a: 2000, b: 50 })
  const arrived = write(10, { a: 2000, b: 50 })
  expect(arrived('b>d')).toBeCloseTo(50, -1)
  expect(arrived('a>d')).toBeGreaterThan(200)
})

describe('a throttled write', () => {
  /** Creates a congested cluster: `a` publishes a lease, then more data than its link can carry in 3 s. */
  const congested = () => {
    const started = start('ab', slow)
    const { cluster, a } = started
    a.set('lease', 'old')
    for (let i = 0; i < 2000; i++) a.set(`user-${i}`, value)
    cluster.advanceBy(3000)
    return started
  }

  test('is readable locally right away, is replaced by later writes, and arrives once congestion clears', () => {
    const { cluster, a, b } = congested()
    const waiting: number[] = []
    a.pressure$.subscribe(({ waitingKeys }) => waiting.push(waitingKeys))
    for (let i = 0; i < 30; i++) a.set(`k${i % 10}`, i)
    a.delete('user-1')
    expect([a.get('k9'), a.get('user-1'), cluster.node('a').own.maxVersion]).toEqual([29, undefined, 2001])
    cluster.advanceBy(5000)
    expect([b.value(a.name, 'k9'), b.value(a.name, 'user-1'), ...differences(cluster)]).toEqual([29, undefined])
    expect([waiting[0], waiting[1], Math.max(...waiting), waiting.at(-1)]).toEqual([0, 1, 11, 0])
  })

  test('is sent when the node leaves', () => {
    const { cluster, a, b } = congested()
    a.set('last', 1)
    cluster.network.setLinks({ bytesPerSecond: 1e7 })
    cluster.leave('a')
    cluster.advanceBy(1000)
    expect([b.peers.get(a.name)?.status, b.value(a.name, 'last')]).toEqual(['left', 1])
  })

  test("expires the previous value on peers if its TTL runs out while it's queued", () => {
    const { cluster, a, b } = congested()
    const kinds: string[] = []
    b.updates$.subscribe(({ key, kind, isInitial }) => key === 'lease' && !isInitial && kinds.push(kind))
    a.set('lease', 'new', { ttlMs: 100 })
    expect(a.get('lease')).toBe('new')
    cluster.advanceBy(200)
    expect(a.get('lease')).toBeUndefined()
    cluster.advanceBy(5000)
    expect([kinds, b.value(a.name, 'lease')]).toEqual([['expired'], undefined])
  })
})

test('a node sends only a few pulls in response to rumors about a peer whose state exceeds its limits', () => {
  const { cluster, write } = start('abcd')
  cluster.start('full', { settings: { maxKeysPerPeer: 10 } })
  write(20, { a: 50 })
  let pulls = 0
  cluster.network.tap(({ type }, from) => {
    pulls += Number(from.host === 'full' && type === 'pull')
  })
  write(30, { a: 50 })
  expect(pulls).toBeLessThan(5)
})
