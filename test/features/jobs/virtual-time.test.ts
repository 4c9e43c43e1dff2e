// No promise settles during `advanceBy`, so an asynchronous job would stand still in silence.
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
  test('makes advanceBy throw, and the test can go on with advanceByAsync', async () => {
    const { cluster, calls, problems } = scheduling(work, options)
    expect(() => cluster.advanceBy(3000)).toThrow(advice)
    await cluster.advanceByAsync(5000)
    expect(calls).toHaveBeenCalledTimes(3)
    expect(problems).toEqual([])
  })
})

test('an asynchronous job fails a marble test', () => {
  const marbleTest = () =>
    withCluster({ nodes: ['a'], columnMs: 1000 }, ({ cluster, timeline }) => {
      createJobs(cluster.gossip('a')).schedule('report', everyTwoSeconds, asyncWork)
      timeline('-----', {})
    })
  expect(marbleTest).toThrow(advice)
})

test('advanceBy may pass over a promise that has had its chance to settle', async () => {
  const { cluster, calls } = scheduling(() => new Promise(() => undefined), {})
  await cluster.advanceByAsync(3000)
  cluster.advanceBy(5000)
  expect(calls).toHaveBeenCalledTimes(1)
})
