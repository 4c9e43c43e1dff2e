// Promises can't settle during `advanceBy`, so an async job would stall silently unless the simulator threw.
import { createJobs, type JobWork, type ScheduleOptions } from 'grapevine-rx/jobs'
import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'

const everyTwoSeconds = '*/2 * * * * *'
const advice = /job "report" returned a promise.*await cluster\.advanceByAsync/
const asyncWork: JobWork = () => Promise.resolve()

const scheduling = (work: JobWork, options: ScheduleOptions) => {
  const cluster = new SimulatedCluster()
  const node = cluster.start('a')
  const problems: string[] = []
  node.diagnostics$.subscribe(({ message }) => problems.push(message))
  const calls = jest.fn(work)
  createJobs(node).schedule('report', everyTwoSeconds, calls, options)
  return { cluster, calls, problems }
}

describe.each<[string, JobWork, ScheduleOptions]>([
  ['asynchronous work', asyncWork, {}],
  ['asynchronous work and a timeout', asyncWork, { timeoutMs: 100 }],
])('a job with %s', (_, work, options) => {
  test('makes advanceBy throw, after which the test can continue with advanceByAsync', async () => {
    const { cluster, calls, problems } = scheduling(work, options)
    expect(() => cluster.advanceBy(3000)).toThrow(advice)
    await cluster.advanceByAsync(5000)
    expect(calls).toHaveBeenCalledTimes(3)
    expect(problems).toEqual([])
  })
})

test('an async job makes a marble test throw, with advice to use advanceByAsync', () => {
  const marbleTest = () =>
    withCluster({ nodes: ['a'], columnMs: 1000 }, ({ cluster, timeline }) => {
      createJobs(cluster.gossip('a')).schedule('report', everyTwoSeconds, asyncWork)
      timeline('-----', {})
    })
  expect(marbleTest).toThrow(advice)
})

test("advanceBy doesn't throw for a pending promise that has already had a chance to settle", async () => {
  const { cluster, calls } = scheduling(() => new Promise(() => undefined), {})
  await cluster.advanceByAsync(3000)
  cluster.advanceBy(5000)
  expect(calls).toHaveBeenCalledTimes(1)
})
