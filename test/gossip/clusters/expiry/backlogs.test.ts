import { timer } from 'rxjs'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

/** Has a worker renew a 3-second lease, and then publish a burst that takes `seconds` to reach its reader. */
const behindBurst = (seconds: number, valueBytes = 5000) => {
  const cluster = new SimulatedCluster({ encode: true, link: { latencyMs: 2, bytesPerSecond: 100_000 } })
  const [reader, worker] = cluster.startMany(['reader', 'worker'])
  const ends: string[] = []
  reader.updates$.subscribe(({ key, kind }) => key === 'lease' && kind !== 'set' && ends.push(kind))
  const renewals = timer(0, 1000, cluster.time('worker')).subscribe(() => worker.set('lease', 1, { ttlMs: 3000 }))
  cluster.advanceBy(3500)
  for (const key of hosts((100_000 * seconds) / valueBytes, 'k')) worker.set(key, 'x'.repeat(valueBytes))
  return { cluster, reader, worker, renewals, ends }
}

describe('a lease behind a backlog of writes', () => {
  it("doesn't expire while it's being renewed", () => {
    const { cluster, ends } = behindBurst(8)
    cluster.advanceBy(15_000)
    expect(ends).toEqual([])
  })

  it.each([0, 2500])('ends as deleted if its writer deletes it after %i ms', (ms) => {
    const { cluster, worker, renewals, ends } = behindBurst(8)
    cluster.advanceBy(ms)
    renewals.unsubscribe()
    worker.delete('lease')
    cluster.advanceBy(15_000)
    expect(ends).toEqual(['deleted'])
  })

  it("adds little traffic while it's held", () => {
    const { cluster, reader, worker } = behindBurst(12, 8000)
    const before = worker.traffic.sent.bytes
    cluster.runUntil(() => reader.entries(worker.name).size > 150, 30_000, 100)
    expect((worker.traffic.sent.bytes - before) / 1_200_000).toBeCloseTo(1, 1)
  })

  it("doesn't expire if an outage stalls the backlog", () => {
    const { cluster, ends } = behindBurst(8)
    cluster.advanceBy(4000)
    cluster.network.partition(['reader'])
    cluster.advanceBy(1500)
    cluster.network.heal()
    cluster.advanceBy(15_000)
    expect(ends).toEqual([])
  })

  it.each([
    ['hangs', 'pause', 4700],
    ['crashes', 'crash', 2000],
  ] as const)('expires if its writer %s', (_, fault, withinMs) => {
    const { cluster, ends } = behindBurst(8)
    cluster.advanceBy(4000)
    cluster[fault]('worker')
    cluster.advanceBy(withinMs)
    expect(ends).toEqual(['expired'])
  })

  it("doesn't expire behind a backlog of 30 s [slow]", () => {
    const { cluster, ends } = behindBurst(30)
    cluster.advanceBy(40_000)
    expect(ends).toEqual([])
  })

  it.each([0, 4000])('expires within 2 s of its deadline if its writer abandons it after %i ms', (ms) => {
    const { cluster, worker, renewals, ends } = behindBurst(15)
    cluster.advanceBy(ms)
    renewals.unsubscribe()
    cluster.runUntil(() => worker.get('lease') === undefined, 3000)
    expect(ends).toEqual([])
    cluster.advanceBy(2000)
    expect(ends).toEqual(['expired'])
  })
})

describe('500 leases behind a backlog of 15 s', () => {
  const overdueBehindBurst = (uplinkBytesPerSecond: number, isRenewed: boolean) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 2, bytesPerSecond: 100_000 } })
    const [reader, worker] = cluster.startMany(['reader', 'worker'])
    cluster.network.setLink('reader', 'worker', { bytesPerSecond: uplinkBytesPerSecond })
    const expired: string[] = []
    reader.updates$.subscribe(({ key, kind }) => kind === 'expired' && expired.push(key))
    const leases = hosts(500, 'session:'.padEnd(32, '0'))
    for (const key of leases) worker.set(key, 1, { ttlMs: 4000 })
    cluster.advanceBy(2000)
    for (const key of hosts(300, 'k')) worker.set(key, 'x'.repeat(5000))
    if (isRenewed) for (const key of leases) worker.set(key, 1, { ttlMs: 100_000 })
    worker.set('last', true)
    return { cluster, expired, hasCleared: () => reader.value(worker.name, 'last') === true }
  }

  it("neither expire nor hold up the backlog if they're renewed and the reader's uplink is slow", () => {
    const { cluster, expired, hasCleared } = overdueBehindBurst(10_000, true)
    expect(cluster.runUntil(hasCleared, 60_000, 100)).toBeLessThan(20_000)
    expect(expired).toEqual([])
  })

  it("expire within 5 s of their deadline if they're abandoned", () => {
    const { cluster, expired, hasCleared } = overdueBehindBurst(100_000, false)
    cluster.advanceBy(7000)
    expect([expired.length, hasCleared()]).toEqual([500, false])
  })
})

describe("a lease behind a relay's backlog", () => {
  const relayed = () => {
    const cluster = new SimulatedCluster()
    const [worker, reader] = cluster.startMany(['worker', 'reader', 'relay'])
    cluster.advanceBy(5000)
    cluster.network.setLink('worker', 'relay', { bytesPerSecond: 100_000 })
    cluster.network.setLink('worker', 'reader', { loss: 1 })
    cluster.network.setLink('reader', 'worker', { loss: 1 })
    cluster.advanceBy(15_000)
    return { cluster, reader, worker }
  }

  it("doesn't expire while it's being renewed", () => {
    const { cluster, reader, worker } = relayed()
    const expired: string[] = []
    reader.updates$.subscribe(({ key, kind }) => kind === 'expired' && expired.push(key))
    timer(0, 3000, cluster.time('worker')).subscribe(() => worker.set('lease', 1, { ttlMs: 10_000 }))
    cluster.advanceBy(5200)
    for (const key of hosts(1240, 'k')) worker.set(key, 'x'.repeat(1000))
    cluster.advanceBy(20_000)
    expect([expired, reader.entries(worker.name).size]).toEqual([[], 1241])
  })

  it('expires if abandoned, although the relay never catches up [slow]', () => {
    const { cluster, reader, worker } = relayed()
    worker.set('lease', 1, { ttlMs: 3000 })
    cluster.runUntil(() => reader.value(worker.name, 'lease') === 1, 2000, 10)
    timer(0, 8, cluster.scheduler).subscribe((count) => worker.set(`k${count % 200}`, `${count}`.padEnd(1000)))
    expect(cluster.runUntil(() => reader.value(worker.name, 'lease') === undefined, 20_000)).toBeLessThan(8000)
  })
})

describe('when a writer keeps exceeding what its link carries,', () => {
  const congested = (bytesPerSecond: number) => {
    const cluster = new SimulatedCluster()
    const [reader, worker] = cluster.startMany(['reader', 'worker'])
    cluster.advanceBy(5000)
    cluster.network.setLinks({ bytesPerSecond })
    return { cluster, reader, worker }
  }

  it('an abandoned lease expires although its reader never catches up [slow]', () => {
    const { cluster, reader, worker } = congested(100_000)
    worker.set('lease', 1, { ttlMs: 3000 })
    cluster.advanceBy(100)
    timer(0, 8, cluster.scheduler).subscribe((count) => worker.set(`k${count % 200}`, `${count}`.padEnd(1000)))
    expect(cluster.runUntil(() => reader.value(worker.name, 'lease') === undefined, 20_000)).toBeLessThan(7000)
  })

  it("its renewals don't starve its other keys [slow]", () => {
    const { cluster, reader, worker } = congested(100_000)
    timer(0, 1000, cluster.scheduler).subscribe((second) => {
      for (const key of hosts(300, 'lease')) worker.set(key, `${second}`.padEnd(1000), { ttlMs: 3000 })
      worker.set('second', second)
    })
    cluster.advanceBy(60_000)
    expect(reader.value(worker.name, 'second')).toBeGreaterThan(35)
  })
})
