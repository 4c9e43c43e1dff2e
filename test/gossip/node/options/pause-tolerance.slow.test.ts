import { defaults } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { MembershipLog } from '../../../support/membership-log.js'

const settled = (size: number, pauseToleranceMs: number | undefined) => {
  const log = new MembershipLog()
  const cluster = new SimulatedCluster({
    link: { latencyMs: 2, jitterMs: 2 },
    options: { pauseToleranceMs },
    watch: log.watch,
  })
  cluster.startMany(Array.from({ length: size }, (_, i) => `n${i}`))
  cluster.advanceBy(15_000)
  const pause = (name: string, ms: number): void => {
    cluster.pause(name)
    cluster.advanceBy(ms)
    cluster.resume(name)
  }
  const crashDetectionMs = (): number | undefined => {
    cluster.crash('n0')
    return cluster.runUntil(() => log.of('failed').length === size - 1, 10_000)
  }
  return { cluster, log, pause, crashDetectionMs }
}

describe.each([2, 3, 10, 30])('in a cluster of %d nodes', (size) => {
  // With 30 nodes, about one hang in ten takes over 4 s longer than the tolerance for the last peer to report it.
  const marginS = size < 30 ? 4 : 10

  describe.each([1000, 2000, undefined, 30_000])('with pauseToleranceMs %p,', (given) => {
    const toleranceMs = given ?? defaults.pauseToleranceMs

    test("a pause 1 ms under the tolerance isn't reported, wherever in a round it starts", () => {
      const { cluster, log, pause } = settled(size, given)
      for (let i = 0; i < 8; i++) {
        pause(`n${i % size}`, toleranceMs - 1)
        cluster.advanceBy(10_125)
      }
      expect(log.of('failed')).toEqual([])
    })

    test(`every peer reports a pause ${marginS} s over the tolerance, and then the recovery`, () => {
      const { cluster, log } = settled(size, given)
      const everyPeer = Array<string>(size - 1).fill('n1:7000')
      cluster.pause('n1')
      cluster.advanceBy(toleranceMs + 4000)
      expect(log.of('failed').length).toBeGreaterThanOrEqual(0.9 * everyPeer.length)
      cluster.advanceBy(1000 * marginS - 4000)
      cluster.resume('n1')
      expect(log.of('failed')).toEqual(everyPeer)
      cluster.advanceBy(5000)
      expect(log.of('recovered')).toEqual(everyPeer)
    })
  })

  test("a high pauseToleranceMs doesn't delay crash detection", () => {
    const byDefaultMs = settled(size, undefined).crashDetectionMs()
    expect(byDefaultMs).toBeLessThan(3000)
    expect(settled(size, 60_000).crashDetectionMs()).toBe(byDefaultMs)
  })

  test("a high pauseToleranceMs doesn't delay detecting a crash just after a refuted suspicion", () => {
    const { cluster, pause, crashDetectionMs } = settled(size, 60_000)
    pause('n1', 10_000)
    cluster.advanceBy(500)
    expect(crashDetectionMs()).toBeLessThan(6000)
  })

  test('a hung process that is killed is reported without waiting for pauseToleranceMs', () => {
    const { cluster, crashDetectionMs } = settled(size, 60_000)
    cluster.pause('n0')
    cluster.advanceBy(10_000)
    expect(crashDetectionMs()).toBeLessThan(6000)
  })
})

describe.each([2, 12])('in a cluster of %d machines', (size) => {
  test.each(['a frozen machine', 'an outage'])(
    'a higher pauseToleranceMs tolerates %s without slowing detection of a later crash',
    (fault) => {
      const { cluster, log, crashDetectionMs } = settled(size, 8000)
      if (fault === 'a frozen machine') cluster.pause('n0')
      cluster.network.partition(['n0'])
      cluster.advanceBy(7999)
      cluster.network.heal()
      cluster.resume('n0')
      cluster.advanceBy(15_000)
      expect(log.of('failed')).toEqual([])
      expect(crashDetectionMs()).toBeLessThan(2000)
    },
  )

  test('a higher pauseToleranceMs delays reporting an unreachable machine, but the failure still includes its evidence', () => {
    const { cluster, log } = settled(size, 8000)
    cluster.pause('n0')
    cluster.network.partition(['n0'])
    expect(cluster.runUntil(() => log.of('failed').length === size - 1, 8000 + 5000)).toBeGreaterThan(8000)
    const evidence = log.seen.flatMap(({ event }) => (event.kind === 'failed' ? event.evidence : []))
    expect(evidence.filter(({ unreachableFrom }) => unreachableFrom.length === 0)).toEqual([])
  })
})
