// Tests what `once` does after its work has thrown or has crashed too many times.
import type { OnceOptions } from 'grapevine-rx/jobs'
import { memoryStore } from 'grapevine-rx/testing'
import { tap } from 'rxjs'
import { JobFleet, type Member } from './fleet.js'

const failure = expect.stringMatching(/^JobError: .*connection lost/) as string

const setUp = ({ hasStore = true, failingAttempts = 1 } = {}) => {
  const fleet = new JobFleet(() => undefined)
  const store = memoryStore()
  if (hasStore) fleet.storeFor = () => store
  const failEarlyAttempts = (): void => {
    if (fleet.calls.length <= failingAttempts) throw new Error('connection lost')
  }
  const call = ({ jobs, work }: Member, options?: OnceOptions): Promise<string> =>
    jobs.once('migration', (run) => work(1000)(run).pipe(tap(failEarlyAttempts)), options).then(() => 'done', String)
  /**
   * Calls `once` and returns the result. Advances time a little afterwards, so that the next process starts strictly
   * after the call ended.
   */
  const resultOn = async (member: Member, options?: OnceOptions): Promise<string> => {
    const result = await fleet.cluster.settle(call(member, options))
    fleet.cluster.advanceBy(10)
    return result
  }
  return { fleet, call, resultOn }
}

describe.each([true, false])('a failed once job (with a store: %s)', (hasStore) => {
  test('gets one more attempt when new processes request it, but none when existing processes do', async () => {
    const { fleet, call, resultOn } = setUp({ hasStore })
    fleet.startAll('ab', 1000)
    for (const host of 'aab') expect(await resultOn(fleet.on(host))).toEqual(failure)
    const later = Promise.all([call(fleet.start('c')), call(fleet.start('d'))])
    expect(await fleet.cluster.settle(later)).toEqual(['done', 'done'])
    expect(fleet.calls).toMatchObject([{ attempt: 1 }, { attempt: 2 }])
    expect(fleet.messagesOf('job-repeated')).toEqual([expect.stringContaining('attempt 2')])
  })

  test('that has crashed five times is only rerun by a process that starts after the failure [slow]', async () => {
    const { fleet, call, resultOn } = setUp({ hasStore, failingAttempts: 0 })
    fleet.startAll('abcdef', 3000)
    for (const host of 'abcdef') void call(fleet.on(host))
    for (let i = 0; i < 5; i++) fleet.crash(fleet.untilNextCall().node)
    const survivor = fleet.on(fleet.cluster.names[0]!)
    for (let i = 0; i < 2; i++) expect(await resultOn(survivor)).toContain('the run has reached the limit of 5 crashes')
    expect(await resultOn(fleet.start('limited'), { maxAttempts: 5 })).toContain('JobError')
    expect(await resultOn(fleet.start('repaired'))).toBe('done')
    expect(fleet.calls.slice(5)).toMatchObject([{ node: 'repaired', attempt: 6 }])
  })

  test("isn't rerun for a process that was already waiting, even if its clock says it started after the failure", async () => {
    const { fleet, call, resultOn } = setUp({ hasStore })
    void call(fleet.start('a'))
    fleet.untilNextCall()
    expect(await resultOn(fleet.start('b', { clockOffsetMs: 4000 }))).toEqual(failure)
  })
})

test('each later process gets a full set of retries for a failed once job, up to maxAttempts', async () => {
  const { fleet, resultOn } = setUp({ failingAttempts: Infinity })
  const options = { retry: { maxRetries: 1, firstDelayMs: 10 }, maxAttempts: 5 }
  for (const host of 'abcd') {
    expect(await resultOn(fleet.start(host), options)).toEqual(failure)
    fleet.crash(host)
  }
  expect(fleet.calls.map(({ node }) => node).join('')).toBe('aabbc')
})

test.each([30_000, 86_400_000])(
  'a failed once job is rerun even if the failure was timestamped by a clock %i ms ahead',
  async (clockOffsetMs) => {
    const { fleet, resultOn } = setUp()
    await resultOn(fleet.start('a', { clockOffsetMs }))
    fleet.crash('a')
    expect(await resultOn(fleet.start('b'))).toBe('done')
  },
)

test("a later process gets a once job's recorded failure if it lacks the role needed to rerun the job", async () => {
  const { fleet, resultOn } = setUp()
  await resultOn(fleet.start('a', { options: { roles: ['worker'] } }), { role: 'worker' })
  expect(await resultOn(fleet.start('b'), { role: 'worker' })).toEqual(failure)
})
