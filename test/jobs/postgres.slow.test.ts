// The recipe of docs/guides/scheduled-jobs.md against a real PostgreSQL. The cluster is simulated, so that the test can split it.
import type { JobLock } from 'grapevine-rx/jobs'
import { postgresLock } from '../../examples/jobs/postgres-lock.js'
import { read } from '../docs/support.js'
import { usePostgres } from '../support/postgres.js'
import { JobFleet, overlapping } from './fleet.js'

const { connectionString, admin } = usePostgres(
  /CREATE TABLE job_runs .*\)/.exec(read('docs/guides/scheduled-jobs.md'))![0],
)

/** Three nodes with a job every 10 s. Virtual time stands still while the database answers, unless work is running. */
const scheduling = (name: string, durationMs: number) => {
  let openLocks = 0
  const lock: JobLock = (run, work) => {
    openLocks += 1
    return postgresLock(connectionString)(run, work).finally(() => {
      openLocks -= 1
    })
  }
  const fleet = new JobFleet(({ jobs, work }) =>
    jobs.schedule(name, '*/10 * * * * *', work(durationMs), { lock }),
  ).startThree()
  const isWorking = (): boolean => fleet.calls.some(({ endMs }) => endMs === Infinity)
  const advanceTo = async (ms: number): Promise<void> => {
    while (fleet.nowMs < ms) {
      if (openLocks > 0 && !isWorking()) await admin.query('SELECT pg_sleep(0.005)')
      else await fleet.cluster.advanceByAsync(100)
    }
  }
  return { fleet, advanceTo }
}

test('the guide shows the tested recipe', () => {
  const recipe = read('examples/jobs/postgres-lock.ts')
  expect(read('docs/guides/scheduled-jobs.md')).toContain(recipe.slice(recipe.indexOf('export const')))
})

test('during a partition each run happens on one side only, and runs do not overlap', async () => {
  const { fleet, advanceTo } = scheduling('invoices', 3000)
  await advanceTo(5000)
  fleet.cluster.network.partition(['a'], ['b'], ['c'])
  await advanceTo(35_000)
  fleet.cluster.network.heal()
  await advanceTo(55_000)
  expect([fleet.seconds, overlapping(fleet.calls)]).toEqual([[10, 20, 30, 40, 50], []])
  expect(fleet.events.filter(({ kind }) => kind === 'locked').length).toBeGreaterThanOrEqual(6)
})

test('a run whose node crashes is not repeated, and is reported', async () => {
  const { fleet, advanceTo } = scheduling('payments', 3000)
  await advanceTo(11_000)
  fleet.cluster.crash(fleet.calls[0]!.node)
  await advanceTo(25_000)
  expect(fleet.seconds).toEqual([10, 20])
  expect(fleet.diagnostics.at(-1)?.message).toMatch(/an attempt was interrupted, and the lock refuses another/)
})

test('a connection that breaks during the work does not end the process or fail the run', async () => {
  const logged = new Promise((resolve) => jest.spyOn(console, 'error').mockImplementation(resolve))
  const { fleet, advanceTo } = scheduling('reminders', 3000)
  await advanceTo(11_000)
  await admin.query(`SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'`)
  await logged
  await advanceTo(15_000)
  expect(fleet.events.map(({ kind }) => kind)).toEqual(['started', 'completed'])
})
