/// <reference lib="esnext.temporal" />
import { map, of, tap } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import { createSharedMap } from '../../../../src/features/shared-map/index.js'
import type { Gossip } from '../../../../src/gossip/index.js'
import { SimulatedCluster, withCluster } from '../../../../src/tools/testing/index.js'
import { usesOldestVersions } from '../../../support/ci.js'

const inSeconds = { nodes: ['a', 'b'], columnMs: 1000 }

afterEach(() => jest.restoreAllMocks())

// conda-forge's build of the oldest Node that we support has no Temporal.
const describeWithTemporal = usesOldestVersions && !('Temporal' in globalThis) ? describe.skip : describe

describeWithTemporal('Temporal.Now in a marble test', () => {
  test('gives an expiry that the diagram reaches', () => {
    withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
      const expiry = () => Temporal.Now.instant().add({ seconds: 3 }).epochMilliseconds
      timeline('-w', { w: () => cluster.gossip('a').set('lease', 'mine', expiry()) })
      expectStream(cluster.gossip('b').updates$.pipe(map(({ kind }) => kind[0]))).toBe('-s--e-')
    })
  })

  test('shows the virtual time in any time zone', () => {
    withCluster({ ...inSeconds, settled: false }, () => {
      const { Now } = Temporal
      const zone = '-05:00'
      const times = [Now.zonedDateTimeISO(zone), Now.plainDateTimeISO(zone), Now.plainDateISO(zone)]
      expect([...times, Now.plainTimeISO(zone)].map(String)).toEqual([
        '2025-12-31T19:00:00-05:00[-05:00]',
        '2025-12-31T19:00:00',
        '2025-12-31',
        '19:00:00',
      ])
      expect(Now.zonedDateTimeISO().timeZoneId).toBe(Now.timeZoneId())
    })
  })

  test('is restored with Date, even if the test fails', () => {
    const clocks = () => [Date, Object.getOwnPropertyDescriptors(Temporal.Now)]
    const before = clocks()
    expect(() => withCluster(inSeconds, ({ expectStream }) => expectStream(of('x')).toBe('-'))).toThrow('arrived')
    expect(clocks()).toEqual(before)
  })
})

describe('an expiry from before a marble test', () => {
  const earlierExpiry = (): number => {
    jest.spyOn(Date, 'now').mockReturnValue(Date.UTC(2027, 0, 1) + 123)
    return Date.now() + 3000
  }

  test.each<[string, (a: Gossip, expiresAt: number) => unknown]>([
    ['set', (a, expiresAt) => a.set('lease', 1, new Date(expiresAt))],
    ['a sink', (a, expiresAt) => of({ key: 'lease', value: 1, expiresAt }).subscribe(a.sink())],
    ['a subscriber', (a, expiresAt) => a.heartbeats$.subscribe(() => a.set('lease', 1, expiresAt))],
    [
      'a pipe that ignores errors',
      (a, expiresAt) => a.heartbeats$.pipe(tap(() => a.set('lease', 1, expiresAt))).subscribe({ error: () => {} }),
    ],
    [
      'a shared map',
      (a, expiresAt) => {
        const leases = createSharedMap(a, 'leases')
        return a.heartbeats$.subscribe(() => leases.set('lease', 1, expiresAt))
      },
    ],
  ])('fails the test if %s writes it', (_, write) => {
    const expiresAt = earlierExpiry()
    const neverExpires = () =>
      withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
        timeline('w', { w: () => write(cluster.gossip('a'), expiresAt) })
        expectStream(cluster.gossip('b').updates$.pipe(map(({ kind }) => kind[0]))).toBe('s-----')
      })
    expect(neverExpires).toThrow(/comes from the real clock.*cluster\.now\(\)/)
  })

  test("doesn't fail the next test, and neither does another dropped write", () => {
    const expiresAt = earlierExpiry()
    expect(() => new SimulatedCluster().start('a').set('lease', 1, expiresAt)).toThrow('real clock')
    withCluster(inSeconds, ({ cluster, timeline, expectStream }) => {
      timeline('-w', { w: () => cluster.gossip('a').sink('load').next(NaN) })
      expectStream(cluster.gossip('a').diagnostics$).toMatchObject('-d', { d: { kind: 'write-dropped' } })
    })
  })
})

describe('follow outside TestScheduler.run', () => {
  test('covers a duration beyond the default of 750 frames', () => {
    const cluster = new SimulatedCluster()
    const [a] = cluster.startMany(['a', 'b'])
    cluster.advanceBy(2000.1)
    cluster.pause('b')
    const failed: string[] = []
    a.failures$.subscribe(({ peer }) => failed.push(peer))
    const scheduler = new TestScheduler(() => undefined)
    cluster.follow(scheduler, 15_000.3)
    scheduler.flush()
    expect(failed).toEqual(['b:7000'])
    cluster.advanceBy(1)
    expect(cluster.scheduler.now()).toBeCloseTo(17_001.4)
  })

  test('refuses an endless duration, which would stop after 750 frames', () => {
    expect(() => new SimulatedCluster().follow(new TestScheduler(() => undefined), Infinity)).toThrow('finite duration')
  })
})
