import { timer } from 'rxjs'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

/** Has a worker renew a 3-second lease, and then publish a burst that takes `seconds` to reach its reader. */
const behindBurst = (seconds: number) => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 2, bytesPerSecond: 100_000 } })
  const [reader, worker] = cluster.startMany(['reader', 'worker'])
  const ends: string[] = []
  reader.updates$.subscribe(({ key, kind }) => key === 'lease' && kind !== 'set' && ends.push(kind))
  const renewals = timer(0, 1000, cluster.time('worker')).subscribe(() => worker.set('lease', 1, { ttlMs: 3000 }))
  cluster.advanceBy(3500)
  for (const key of hosts(20 * seconds, 'k')) worker.set(key, 'x'.repeat(5000))
  return { cluster, worker, renewals, ends }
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

  it('expires about a second after the backlog stalls', () => {
    const { cluster, ends } = behindBurst(8)
    cluster.advanceBy(4000)
    cluster.pause('worker')
    cluster.advanceBy(1700)
    expect(ends).toEqual(['expired'])
  })

  it('expires 20 rounds after its deadline if the backlog lasts that long [slow]', () => {
    const { cluster, renewals, ends } = behindBurst(30)
    renewals.unsubscribe()
    cluster.advanceBy(22_000)
    expect(ends).toEqual([])
    cluster.advanceBy(1000)
    expect(ends).toEqual(['expired'])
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
