// Simulates a restart loop: the platform kills each process after a fixed lifetime, until a migration completes.
import type { OnceOptions } from 'grapevine-rx/jobs'
import { memoryStore } from 'grapevine-rx/testing'
import { JobFleet, kindsOf } from './fleet.js'

interface Loop extends OnceOptions {
  readonly lifeMs: number
  /** The number of concurrent processes. Their starts are staggered evenly over one lifetime. */
  readonly replicas?: number
}

/** Starts each replica up to seven times. The work takes all but 2 s of a process's lifetime. */
const runLoop = async ({ lifeMs, replicas = 1, ...options }: Loop) => {
  const fleet = new JobFleet(({ jobs, work }) => jobs.once('migration', work(lifeMs - 2000), options).catch(String))
  const store = memoryStore()
  fleet.storeFor = () => store
  const isCompleted = (): boolean => kindsOf(fleet.events).includes('completed')
  fleet.start('first')
  fleet.crash(fleet.untilNextCall().node)
  for (let i = 0; i < 7 * replicas && !isCompleted(); i++) {
    if (i >= replicas) fleet.crash(`p${i - replicas}`)
    fleet.start(`p${i}`)
    await fleet.cluster.advanceByAsync(lifeMs / replicas)
  }
  return { fleet, isCompleted: isCompleted() }
}

test.each<Loop>([
  ...[10_000, 17_000, 31_000, 70_000, 300_000].map((lifeMs) => ({ lifeMs })),
  { lifeMs: 45_000, replicas: 3 },
  { lifeMs: 300_000, maxAttempts: 10 },
])("work that fits within a process's lifetime completes within seven restarts: %j", async (loop) => {
  expect((await runLoop(loop)).isCompleted).toBe(true)
})

test('a job caught in a restart loop is attempted no more than maxAttempts times', async () => {
  const { fleet, isCompleted } = await runLoop({ lifeMs: 70_000, maxAttempts: 4 })
  expect([isCompleted, fleet.calls.length]).toEqual([false, 4])
  expect(fleet.messagesOf('job-late')).toEqual([expect.stringContaining('or been up for 60 s')])
})
