import { map, NEVER, type Observable, of, switchMap, take, tap, timer } from 'rxjs'
import { lease$, lostJobs$ } from '../../examples/fleet/server/src/leases.js'
import { offers$ } from '../../examples/fleet/server/src/offers.js'
import { schema, type Values } from '../../examples/fleet/server/src/schema.js'
import { jobsWithoutLease$ } from '../../examples/fleet/server/src/startup.js'
import type { Gossip } from '../../src/gossip/index.js'
import { SimulatedCluster, withCluster } from '../../src/tools/testing/index.js'

const setup = { nodes: ['ada', 'bob'], options: { schema }, columnMs: 1000, regularRounds: false }

const work = (worker: Gossip<Values>, job: string, seconds: number) =>
  lease$(job, timer(0, 1000).pipe(take(seconds + 1)), 60_000).subscribe(worker.sink())

describe.each([1, 2, 3, 4, 5])("the job board's startup check (seed %i)", (seed) => {
  /**
   * Returns the jobs that `check$` finds. Ada runs `invoice` for 15 s and `report` for 6 s, Bob crashes while running
   * `video`, and the gateway starts after 5 s.
   */
  const foundBy = (check$: (gateway: Gossip<Values>, ada: Gossip<Values>) => Observable<string>) => {
    const found: string[] = []
    withCluster({ ...setup, seed }, ({ cluster, timeline, expectStream }) => {
      const ada = cluster.gossip('ada')
      work(ada, 'invoice', 15)
      work(ada, 'report', 6)
      work(cluster.gossip('bob'), 'video', 15)
      timeline('-k---g', {
        k: () => cluster.crash('bob'),
        g: () => check$(cluster.start('gateway'), ada).subscribe((job) => found.push(job)),
      })
      expectStream(NEVER).toBe('15s -')
    })
    return found
  }

  it("finds a crashed worker's job, but not a running one", () => {
    expect(foundBy((gateway) => jobsWithoutLease$(gateway, ['invoice', 'video']))).toEqual(['video'])
  })

  it('skips a job that finishes during the check', () => {
    expect(foundBy((gateway) => jobsWithoutLease$(gateway, ['report', 'video']))).toEqual(['video'])
  })

  it('skips a job whose lease is still in flight', () => {
    const found = foundBy((gateway, ada) =>
      gateway.membersKnown$.pipe(
        tap(() => work(ada, 'backup', 8)),
        switchMap(() => jobsWithoutLease$(gateway, ['backup', 'video'])),
      ),
    )
    expect(found).toEqual(['video'])
  })
})

test('the gateway offers a job to another worker after a crash, and withdraws the offer once the job has a lease', () => {
  withCluster({ ...setup, nodes: ['gateway'] }, ({ cluster, timeline, expectStream }) => {
    const gateway = cluster.gossip('gateway')
    cluster.start('ada', { options: { roles: ['worker'] } })
    offers$(gateway, of('video')).subscribe(gateway.sink())
    timeline('---k----l---', {
      k: () => {
        cluster.crash('ada')
        cluster.start('bob', { options: { roles: ['worker'] } })
      },
      l: () => work(cluster.gossip('bob'), 'video', 3),
    })
    const offer$ = timer(2500, 4000).pipe(map(() => gateway.get('offer:video')?.worker ?? 'nobody'))
    expectStream(offer$).toBe('--a---b---n-', { a: 'ada:7000', b: 'bob:7000', n: 'nobody' })
  })
})

test('the gateway keeps repeating a job offer while no worker has a lease on the job', () => {
  withCluster({ ...setup, nodes: ['gateway'] }, ({ cluster, expectStream }) => {
    const gateway = cluster.gossip('gateway')
    const ada = cluster.start('ada', { options: { roles: ['worker'] } })
    offers$(gateway, timer(2000).pipe(map(() => 'video'))).subscribe(gateway.sink())
    expectStream(ada.updates$).toMatchObject('--ooooo', { o: { kind: 'set', key: 'offer:video' } })
  })
})

test('lostJobs$ reports a job only after the last worker holding its lease has crashed', () => {
  const cluster = new SimulatedCluster({ options: { schema }, link: { latencyMs: 20 } })
  const [gateway, ada, bob] = cluster.startMany(['gateway', 'ada', 'bob'])
  const lost: string[] = []
  lostJobs$(gateway).subscribe((job) => lost.push(job))
  ada.set('lease:video', { percent: 0 }, { ttlMs: 10_000 })
  bob.set('lease:video', { percent: 0 }, { ttlMs: 60_000 })
  cluster.advanceBy(2000)

  cluster.crash('ada')
  cluster.advanceBy(15_000)
  expect(lost).toEqual([])

  cluster.restart('bob')
  cluster.advanceBy(5000)
  expect(lost).toEqual(['video'])
})
