// Tests that a job stops waiting once the reason for the wait is gone.
import type { OnceOptions } from 'grapevine-rx/jobs'
import { memoryStore } from 'grapevine-rx/testing'
import { tap } from 'rxjs'
import { JobFleet, type Member } from './fleet.js'

const yearMs = 365 * 86_400_000

describe.each([true, false])('a failed attempt (with a store: %s)', (hasStore) => {
  const failingOnce = (clockOffsetMs: number, options: OnceOptions): JobFleet => {
    const failFirst = (): void => {
      if (fleet.calls.length === 1) throw new Error('the certificate has expired')
    }
    const fleet = new JobFleet(({ jobs, work }) =>
      jobs.once('migration', (run) => work()(run).pipe(tap(failFirst)), options).catch(String),
    )
    const store = memoryStore()
    if (hasStore) fleet.storeFor = () => store
    fleet.start('a', { clockOffsetMs })
    fleet.untilNextCall()
    fleet.cluster.advanceBy(1000)
    return fleet
  }

  test('that was timed by a fast clock is retried once the clock is corrected', () => {
    const { cluster, calls } = failingOnce(yearMs, { retry: { firstDelayMs: 30_000 } })
    cluster.time('a').step(-yearMs)
    cluster.advanceBy(11_000)
    expect(calls).toMatchObject([{ attempt: 1 }, { attempt: 2 }])
  })

  test('waits out a retry delay of several minutes [slow]', () => {
    const { cluster, calls } = failingOnce(0, { retry: { firstDelayMs: 240_000, maxDelayMs: 240_000 } })
    cluster.advanceBy(118_000)
    expect(calls).toHaveLength(1)
    cluster.advanceBy(122_000)
    expect(calls).toHaveLength(2)
  })
})

describe('a once job that only its runner and a later process have registered', () => {
  const migrate = ({ jobs, work }: Member): void => void jobs.once('migration', work(45_000)).catch(String)

  /** Starts the job on `runner`, applies the fault, and starts `next` after the others have noticed. */
  const replacing = async (fault: (fleet: JobFleet) => unknown, others = 2): Promise<JobFleet> => {
    const fleet = new JobFleet(() => undefined)
    for (let i = 0; i < others; i++) fleet.start(`old-${i}`)
    fleet.cluster.advanceBy(3000)
    migrate(fleet.start('runner'))
    fleet.untilNextCall()
    fleet.cluster.advanceBy(1000)
    await fault(fleet)
    await fleet.until(() => fleet.on('old-0').gossip.peers.get('runner:7000')?.status !== 'alive')
    fleet.cluster.advanceBy(2000)
    migrate(fleet.start('next'))
    return fleet
  }
  const runnersAfter = ({ cluster, calls }: JobFleet, ms: number): string[] => {
    cluster.advanceBy(ms)
    return calls.map(({ node }) => node)
  }

  test.each([2, 12])('moves within seconds if the runner had crashed, among %i other nodes [slow]', async (others) => {
    const fleet = await replacing((one) => one.crash('runner'), others)
    expect(runnersAfter(fleet, 4000)).toEqual(['runner', 'next'])
  })

  test('moves within seconds if the runner had left without finishing [slow]', async () => {
    const fleet = await replacing(({ cluster }) => cluster.settle(cluster.gossip('runner').leave({ timeoutMs: 1000 })))
    expect(runnersAfter(fleet, 4000)).toEqual(['runner', 'next'])
  })

  test('stays with a runner that is only blocked [slow]', async () => {
    const fleet = await replacing(({ cluster }) => cluster.pause('runner'))
    expect(runnersAfter(fleet, 55_000)).toEqual(['runner'])
    fleet.cluster.resume('runner')
    expect(runnersAfter(fleet, 70_000)).toEqual(['runner'])
    expect(fleet.events.map(({ kind }) => kind)).toEqual(['started', 'completed'])
  })

  test('moves once a blocked runner is killed [slow]', async () => {
    const fleet = await replacing(({ cluster }) => cluster.pause('runner'))
    expect(runnersAfter(fleet, 10_000)).toEqual(['runner'])
    fleet.crash('runner')
    expect(runnersAfter(fleet, 20_000)).toEqual(['runner', 'next'])
  })
})
