// Runs real nodes against a real PostgreSQL server. The nodes have no seeds, as if permanently partitioned, so only the
// database coordinates them.
import { createGossip, type Gossip } from 'grapevine-rx'
import { createJobs, JobError, type Jobs } from 'grapevine-rx/jobs'
import { postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { filter, firstValueFrom, merge, NEVER, take, toArray } from 'rxjs'
import { usePostgres } from '../../support/postgres.js'

const { connectionString } = usePostgres()
const running: { readonly gossip: Gossip; readonly pool: pg.Pool }[] = []

const start = async (): Promise<Jobs> => {
  const gossip = createGossip({ cluster: 'jobs' })
  const pool = new pg.Pool({ connectionString })
  running.push({ gossip, pool })
  gossip.diagnostics$.subscribe() // keeps the expected failures off stderr
  const jobs = createJobs(gossip, { store: postgresStore(pool) })
  await gossip.start()
  return jobs
}

const stopAll = () => Promise.all(running.splice(0).map(({ gossip, pool }) => gossip.stop().then(() => pool.end())))

afterEach(stopAll)

test('three nodes that share only the database start each run exactly once', async () => {
  const nodes = await Promise.all([start(), start(), start()])
  for (const jobs of nodes) jobs.schedule('report', '* * * * * *', () => undefined)
  const starts$ = merge(...nodes.map(({ runs$ }) => runs$)).pipe(filter(({ kind }) => kind === 'started'))
  const timesMs = (await firstValueFrom(starts$.pipe(take(4), toArray()))).map(({ scheduledAt }) => Number(scheduledAt))
  expect(timesMs.map((ms) => ms - timesMs[0]!)).toEqual([0, 1000, 2000, 3000])
})

test('after a full restart, once() skips completed work but repeats failed and aborted work', async () => {
  const old = await start()
  await old.once('completed', () => undefined)
  await expect(old.once('thrown', () => Promise.reject(new Error('no\0 \ud800')))).rejects.toThrow(JobError)
  await Promise.all([
    expect(old.once('aborted', () => NEVER)).rejects.toThrow('closed'),
    firstValueFrom(old.runs$).then(() => old.close()),
  ])
  await stopAll()

  const jobs = await start()
  const work = jest.fn()
  await jobs.once('completed', work)
  await expect(jobs.once('thrown', work, { maxAttempts: 1 })).rejects.toThrow(JobError)
  await jobs.once('thrown', work)
  await jobs.once('aborted', work)
  expect(work.mock.calls).toMatchObject([[{ name: 'thrown', attempt: 2 }], [{ name: 'aborted', attempt: 2 }]])
})
