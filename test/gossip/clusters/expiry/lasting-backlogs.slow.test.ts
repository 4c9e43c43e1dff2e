import { timer } from 'rxjs'
import { VersionedMap } from '../../../../src/gossip/core/state/maps/versioned-map.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

describe('a lease whose reader stays further behind than its renewal interval', () => {
  /** The worker keeps rewriting `keys` values of 1 kB. It isn't throttled, because a third node keeps up with it. */
  const outrun = (keys: number, renewalMs: number, ttlMs = 3000, workerLimits = {}) => {
    const cluster = new SimulatedCluster()
    const reader = cluster.start('reader')
    const worker = cluster.start('worker', { options: { limits: workerLimits } })
    cluster.start('fast')
    const ends: string[] = []
    reader.updates$.subscribe(({ key, kind }) => key === 'lease' && kind !== 'set' && ends.push(kind))
    const renewals = timer(0, renewalMs, cluster.time('worker')).subscribe(() => worker.set('lease', 1, { ttlMs }))
    for (const host of ['worker', 'fast']) cluster.network.setLink(host, 'reader', { bytesPerSecond: 50_000 })
    cluster.advanceBy(3000)
    const writes = timer(0, 100, cluster.time('worker')).subscribe((turn) => {
      for (let count = 30 * turn; count < 30 * (turn + 1); count++)
        worker.set(`k${count % keys}`, `${count}`.padEnd(1000))
    })
    return { cluster, reader, worker, renewals, writes, ends }
  }

  it.each([
    [600, 1000],
    [150, 100],
  ])("doesn't expire behind %i busy keys if it's renewed every %i ms", (keys, renewalMs) => {
    const { cluster, reader, worker, writes, ends } = outrun(keys, renewalMs)
    cluster.advanceBy(40_000)
    expect(reader.value(worker.name, 'lease')).toBe(1)
    writes.unsubscribe()
    cluster.advanceBy(20_000)
    expect(ends).toEqual([])
  })

  it("doesn't expire if the reader pauses", () => {
    const { cluster, ends } = outrun(600, 1000)
    cluster.advanceBy(20_000)
    cluster.pause('reader')
    cluster.advanceBy(3500)
    cluster.resume('reader')
    cluster.advanceBy(10_000)
    expect(ends).toEqual([])
  })

  it.each([100, 500, 900])("doesn't expire if the writer pauses %i ms after a heartbeat", (offsetMs) => {
    const { cluster, ends } = outrun(600, 1000, 6000)
    cluster.advanceBy(30_000 + offsetMs)
    cluster.pause('worker')
    cluster.advanceBy(3500)
    cluster.resume('worker')
    cluster.advanceBy(5000)
    expect(ends).toEqual([])
  })

  // A probe's dial may time out during an outage, just before TCP delivers the reader's pending questions.
  it("doesn't expire if the link to the writer keeps breaking for 2.8 s", () => {
    const { cluster, ends } = outrun(600, 1000, 6000)
    cluster.advanceBy(16_000)
    for (let outage = 0; outage < 8; outage++) {
      cluster.network.setLink('reader', 'worker', { loss: 1 })
      cluster.advanceBy(2800)
      cluster.network.setLink('reader', 'worker', { loss: 0 })
      cluster.advanceBy(6330)
    }
    expect(ends).toEqual([])
  })

  it.each([
    ['an observer', { observer: true }],
    ["a member that can't reach the writer", {}],
  ])("doesn't keep the writer's other values from %s", (_, options) => {
    const { cluster, worker } = outrun(600, 1000)
    cluster.advanceBy(20_000)
    for (const host of ['worker', 'fast']) {
      cluster.network.setLink(host, 'late', { loss: 1 })
      cluster.network.setLink('late', host, { loss: 1 })
    }
    const late = cluster.start('late', { options })
    cluster.advanceBy(25_000)
    expect([late.status, late.entries(worker.name).size > 100]).toEqual(['ready', true])
  })

  it("doesn't stop the reader's observer from expiring other values", () => {
    const { cluster } = outrun(600, 1000)
    const observer = cluster.start('observer', { options: { observer: true } })
    cluster.advanceBy(20_000)
    const fast = cluster.gossip('fast')
    fast.set('abandoned', 1, { ttlMs: 5000 })
    cluster.advanceBy(4000)
    expect(observer.value(fast.name, 'abandoned')).toBe(1)
    cluster.advanceBy(15_000)
    expect(observer.value(fast.name, 'abandoned')).toBeUndefined()
  })

  it("expires within 2 s of its deadline once it's abandoned", () => {
    const { cluster, worker, renewals, ends } = outrun(600, 1000)
    cluster.advanceBy(20_000)
    renewals.unsubscribe()
    cluster.runUntil(() => worker.get('lease') === undefined, 4000)
    expect(ends).toEqual([])
    cluster.advanceBy(2000)
    expect(ends).toEqual(['expired'])
  })

  it("expires once it's abandoned if the writer's replies have no room for all its leases", () => {
    const { cluster, reader, worker } = outrun(600, 1000, 3000, { maxDigestBytes: 256 })
    let keys = hosts(100, 'l')
    timer(0, 1000, cluster.time('worker')).subscribe(() => keys.forEach((key) => worker.set(key, 1, { ttlMs: 3000 })))
    const expired: string[] = []
    reader.updates$.subscribe(({ key, kind }) => kind === 'expired' && expired.push(key))
    cluster.advanceBy(20_000)
    const abandoned = keys.slice(90)
    keys = keys.slice(0, 90)
    cluster.advanceBy(10_000)
    expect(new Set(expired)).toEqual(new Set(abandoned))
  })

  it("expires within 5 s of its deadline if it's abandoned and the writer can't be asked", () => {
    const { cluster, worker, renewals, ends } = outrun(600, 1000)
    cluster.advanceBy(20_000)
    expect(ends).toEqual([])
    cluster.network.setLink('reader', 'worker', { loss: 1 })
    renewals.unsubscribe()
    cluster.runUntil(() => worker.get('lease') === undefined, 4000)
    cluster.advanceBy(5000)
    expect(ends).toEqual(['expired'])
  })
})

describe('5,000 leases that fall due behind a backlog', () => {
  const sessions = hosts(5000, 'session:'.padEnd(32, '0'))

  /** Returns 3 s before the leases' deadline, just after the link has slowed down and the backlog has been written. */
  const behindBurst = (bytesPerSecond: number, seconds: number) => {
    const cluster = new SimulatedCluster({ encode: true })
    const [worker, reader] = cluster.startMany(['worker', 'reader'])
    const expired: string[] = []
    reader.updates$.subscribe(({ key, kind }) => kind === 'expired' && expired.push(key))
    cluster.advanceBy(3000)
    for (const key of [...sessions, 'lease']) worker.set(key, 1, { ttlMs: 5000 })
    cluster.advanceBy(2000)
    cluster.network.setLinks({ bytesPerSecond })
    for (const key of hosts(Math.floor((bytesPerSecond * seconds) / 550), 'k')) worker.set(key, 'x'.repeat(500))
    worker.set('last', true)
    return { cluster, worker, expired, hasCleared: () => reader.value(worker.name, 'last') === true }
  }

  it.each([
    ['all are abandoned', []],
    ['all but one are abandoned', ['lease']],
  ])("don't hold up the backlog if %s", (_, renewed) => {
    const { cluster, worker, expired, hasCleared } = behindBurst(50_000, 20)
    for (const key of renewed) worker.set(key, 1, { ttlMs: 100_000 })
    expect(cluster.runUntil(hasCleared, 60_000, 200)).toBeLessThan(22_000)
    expect(expired).toHaveLength(5001 - renewed.length)
  })

  // The keys take 2 s to cross the link.
  it("expire within 5 s of their deadline if they're abandoned", () => {
    const { cluster, expired, hasCleared } = behindBurst(100_000, 20)
    cluster.advanceBy(8000)
    expect([expired.length, hasCleared()]).toEqual([5001, false])
  })

  it("don't delay an abandoned lease by more than 5 s if they're renewed", () => {
    const { cluster, worker, expired, hasCleared } = behindBurst(100_000, 20)
    for (const key of sessions) worker.set(key, 1, { ttlMs: 100_000 })
    cluster.advanceBy(8000)
    expect([expired, hasCleared()]).toEqual([['lease'], false])
  })

  it("aren't looked up on every heartbeat once the writer has said that they're renewed", () => {
    const { cluster, worker, expired, hasCleared } = behindBurst(100_000, 20)
    for (const key of [...sessions, 'lease']) worker.set(key, 1, { ttlMs: 100_000 })
    cluster.advanceBy(10_000)
    const contains = jest.spyOn(VersionedMap.prototype, 'contains')
    cluster.advanceBy(5000)
    const lookups = contains.mock.calls.length
    contains.mockRestore()
    expect([expired, hasCleared()]).toEqual([[], false])
    expect(lookups).toBeLessThan(sessions.length)
  })
})

describe('a reader that is behind more writers than it can read from at once', () => {
  /** Each writer adds 32 kB every 3 s, but its link to the reader carries 10 kB/s, so their backlogs take turns. */
  const behindWriters = (isRenewed: boolean) => {
    const cluster = new SimulatedCluster()
    const reader = cluster.start('reader')
    const names = hosts(16, 'w')
    const writers = cluster.startMany(names)
    cluster.advanceBy(4000)
    const expired: string[] = []
    reader.updates$.subscribe(({ peer, kind }) => kind === 'expired' && expired.push(peer))
    for (const writer of writers) writer.set('lease', 1, { ttlMs: 10_000 })
    cluster.advanceBy(500)
    for (const name of names) cluster.network.setLink(name, 'reader', { bytesPerSecond: 10_000 })
    timer(0, 3000, cluster.scheduler).subscribe((batch) => {
      for (const writer of writers) {
        for (const key of hosts(4, `k${batch}-`)) writer.set(key, 'x'.repeat(8000))
        if (isRenewed) writer.set('lease', 1, { ttlMs: 10_000 })
      }
    })
    return { cluster, expired }
  }

  it('keeps the leases that they renew', () => {
    const { cluster, expired } = behindWriters(true)
    cluster.advanceBy(20_000)
    expect(expired).toEqual([])
  })

  it('expires the leases that they abandon within 4 s of their deadline', () => {
    const { cluster, expired } = behindWriters(false)
    cluster.advanceBy(9000)
    expect(expired).toEqual([])
    cluster.advanceBy(4500)
    expect(expired).toHaveLength(16)
  })
})
