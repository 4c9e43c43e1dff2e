import { AsyncLocalStorage } from 'node:async_hooks'
import * as Task from 'fp-ts/lib/Task.js'
import { ConfigError, LifecycleError } from 'grapevine-rx'
import { createJobs, type JobStatus, type JobWork, type OnceOptions, type ScheduleOptions } from 'grapevine-rx/jobs'
import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { Observable, Subject, timer } from 'rxjs'
import { Schedule } from '../../../src/features/jobs/schedule.js'
import { countPerTurn } from '../../support/turns.js'
import { JobFleet } from './fleet.js'

const nothing = (): void => undefined

test('a scheduled job starts and completes on time in a marble test', () => {
  withCluster({ nodes: ['a'], columnMs: 1000 }, ({ cluster, expectStream }) => {
    const jobs = createJobs(cluster.gossip('a'))
    jobs.schedule('report', '*/3 * * * * *', () => timer(1000))
    expectStream(jobs.runs$).toMatchObject('---sc-tc', {
      s: { kind: 'started', id: 'report@2026-01-01T00:00:03.000Z', attempt: 1 },
      t: { kind: 'started', scheduledAt: new Date('2026-01-01T00:00:06Z') },
      c: { kind: 'completed', name: 'report' },
    })
  })
})

test('statuses$ reports runs on a node without the job, and replays the last run to a late subscriber', () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  const { statuses$ } = createJobs(b)
  cluster.advanceBy(500)
  const early = [] as JobStatus[]
  const late = [] as JobStatus[]
  statuses$.subscribe((status) => early.push(status))
  createJobs(a).schedule('report', '*/5 * * * * *', nothing)
  cluster.advanceBy(5500)
  statuses$.subscribe((status) => late.push(status))
  expect(early.map(({ lastRun }) => lastRun?.state)).toEqual([undefined, 'running', 'completed'])
  const lastRun = { scheduledAt: new Date('2026-01-01T00:00:05Z'), attempt: 1, node: 'a:7000', state: 'completed' }
  expect(late).toEqual([{ name: 'report', kind: 'schedule', lastRun, nextRunAt: new Date('2026-01-01T00:00:10Z') }])
})

test('jobs registered before start() write their first records 50 per event loop turn', async () => {
  const cluster = new SimulatedCluster()
  const jobs = createJobs(cluster.prepare('a'))
  for (let i = 0; i < 120; i++) jobs.schedule(`tenant-${i}`, '0 3 * * *', nothing)
  const turns = countPerTurn(jobs.statuses$)
  cluster.run('a')
  await cluster.advanceByAsync(5000)
  expect(turns).toEqual([50, 50, 20])
})

test('idle schedules stagger their wake-ups, and statuses$ replays 1,000 statuses per turn [slow]', async () => {
  const cluster = new SimulatedCluster()
  const jobs = createJobs(cluster.start('a'))
  for (let i = 0; i < 1001; i++) jobs.schedule(`tenant-${i}`, '0 3 * * *', nothing)
  cluster.advanceBy(4000)
  const turns = countPerTurn(jobs.statuses$)
  await cluster.advanceByAsync(1)
  expect(turns).toEqual([1000, 1])

  const looksByMs = new Map<number, number>()
  const after = jest.spyOn(Schedule.prototype, 'after').mockImplementation(() => {
    looksByMs.set(cluster.scheduler.now(), (looksByMs.get(cluster.scheduler.now()) ?? 0) + 1)
    return Infinity
  })
  cluster.advanceBy(10_000)
  after.mockRestore()
  expect(looksByMs.size).toBeGreaterThan(800)
  expect(Math.max(...looksByMs.values())).toBeLessThan(10)
})

describe('registration', () => {
  const gossip = new SimulatedCluster().prepare('a')
  const jobs = createJobs(gossip)

  test.each<[string, ScheduleOptions, RegExp]>([
    ['every day', {}, /"every day" is not a valid cron expression/],
    ['61 * * * *', {}, /is not a valid cron expression/],
    ['0 0 30 2 *', {}, /no day matches it/],
    ['2027-01-01T00:00:00', {}, /it is a date/],
    ['0 3 * * *', { timezone: 'Europe/Atlantis' }, /"timezone" must be an IANA name/],
    ['0 3 * * *', { timeZone: 'UTC' } as ScheduleOptions, /did you mean "timezone"/],
    ['0 3 * * *', { catchUpMs: NaN }, /"catchUpMs" must be a number of at least 0/],
    ['0 3 * * *', { maxAttempts: 0 }, /"maxAttempts" must be a whole number of at least 1/],
    ['0 3 * * *', { timeoutMs: Infinity }, /"timeoutMs" must be a number from 1 to/],
    ['0 3 * * *', { role: '' }, /"role" must be a non-empty string/],
  ])('schedule throws a ConfigError for expression %j with options %j', (expression, options, message) => {
    const schedule = () => jobs.schedule('report', expression, nothing, options)
    expect(schedule).toThrow(ConfigError)
    expect(schedule).toThrow(message)
  })

  test.each([
    ['its name', ['0 3 * * *', nothing], '"0 3 * * *" and the function nothing'],
    ['its name in @ScheduledJob', ['0 3 * * *', undefined, nothing], '"0 3 * * *" and undefined'],
    ['its expression', ['report', nothing], '"report" and the function nothing'],
  ])("schedule's error shows the correct usage when a job is missing %s", (_, args, given) => {
    const schedule = () => jobs.schedule(...(args as Parameters<typeof jobs.schedule>))
    expect(schedule).toThrow(ConfigError)
    expect(schedule).toThrow(`needs a name followed by a cron expression, like "report" and "0 3 * * *", not ${given};`)
  })

  test('schedule rejects a duplicate name until the first job is unsubscribed', () => {
    const first = jobs.schedule('report', '0 3 * * *', nothing)
    expect(() => jobs.schedule('report', '0 4 * * *', nothing)).toThrow(/already has a job named "report"/)
    first.unsubscribe()
    expect(() => jobs.schedule('report', '0 4 * * *', nothing)).not.toThrow()
  })

  test('once() rejects an invalid name or work function', async () => {
    await expect(jobs.once('', nothing)).rejects.toThrow(/job name must be/)
    await expect(jobs.once('é'.repeat(101), nothing)).rejects.toThrow(/1 to 200 bytes/)
    await expect(jobs.once('a\0', nothing)).rejects.toThrow(/contains NUL/)
    await expect(jobs.once('import', undefined as never)).rejects.toThrow(/must be a function/)
  })

  test('createJobs throws when called twice for the same node', () => {
    expect(() => createJobs(gossip)).toThrow(LifecycleError)
  })

  test('once() rejects if the node stops before the job finishes, or has already stopped', async () => {
    const stopping = new SimulatedCluster().start('a')
    const { once } = createJobs(stopping)
    const waiting = once('import', nothing)
    void stopping.stop()
    await expect(waiting).rejects.toThrow(LifecycleError)
    await expect(once('import', nothing)).rejects.toThrow(LifecycleError)
  })
})

const failureOf = async (work: JobWork, options?: OnceOptions): Promise<unknown> => {
  const cluster = new SimulatedCluster()
  const failure = createJobs(cluster.start('a')).once('import', work, options).catch(String)
  await cluster.advanceByAsync(2000)
  return failure
}

describe("a work function's return value", () => {
  /** Mimics a web-standard Observable. */
  const standard = { [Symbol.toStringTag]: 'Observable', subscribe: nothing }

  test.each<[string, JobWork]>([
    [
      'an async generator',
      async function* () {
        yield await Promise.resolve(1)
      },
    ],
    [
      'a generator',
      function* () {
        yield 1
      },
    ],
    ['a standard Observable', () => standard],
    ['an Effect', () => ({ [Symbol.for('effect/Effect')]: {} })],
    ['an fp-ts Task', () => Task.of(1)],
    ['a function in a promise', () => Promise.resolve(nothing)],
  ])("fails the run if it's a lazy value that would never be started (%s)", async (_, work) => {
    expect(await failureOf(work)).toMatch(/^JobError: .*returned a lazy value that was never started/)
  })

  test.each([null, 'done', [1], Object.create(null), { subscribe: nothing }])(
    "is accepted if it's %p",
    async (result: unknown) => {
      expect(await failureOf(() => Promise.resolve(result))).toBeUndefined()
    },
  )
})

test("an Observable isn't subscribed to if its promise resolves after the run was aborted", async () => {
  const subscribed = jest.fn()
  const work: JobWork = ({ signal }) =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve(new Observable(subscribed))))
  expect(await failureOf(work, { timeoutMs: 500 })).toMatch(/took longer than "timeoutMs"/)
  expect(subscribed).not.toHaveBeenCalled()
})

test('work that exceeds timeoutMs fails, and its signal is aborted', async () => {
  const aborted = jest.fn()
  const work: JobWork = ({ signal }) => new Promise(() => signal.addEventListener('abort', aborted))
  expect(await failureOf(work, { timeoutMs: 500 })).toMatch(/took longer than "timeoutMs" \(500 ms\)/)
  expect(aborted).toHaveBeenCalledTimes(1)
})

test('a starting node only runs jobs marked whileStarting, and reports why the others are waiting', async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  const started = new Subject<void>()
  const log = [] as string[]
  const reports = [] as string[]
  gossip.delayReady('cache', started)
  gossip.diagnostics$.subscribe(({ message }) => reports.push(message))
  const jobs = createJobs(gossip)
  void jobs.once('import', () => log.push('import'))
  void jobs.once('migrate', () => log.push('migrate'), { whileStarting: true })
  jobs.schedule('report', '*/8 * * * * *', () => log.push('report'))
  cluster.run('a')
  await cluster.advanceByAsync(12_000)
  expect(log).toEqual(['migrate'])
  expect(reports.join()).toMatch(/"import" is waiting for a node that is ready.*"whileStarting"/)
  started.complete()
  await cluster.advanceByAsync(1000)
  expect(log.sort()).toEqual(['import', 'migrate', 'report'])
})

test.each([
  { method: 'schedule', role: 'mail', described: 'role "mail"' },
  { method: 'once', role: 'mail', described: 'role "mail"' },
  { method: 'once', role: undefined, described: 'no role' },
])(
  '$method() with $described reports job-skipped if a node with a different role uses the same job name',
  ({ method, role, described }) => {
    const fleet = new JobFleet(({ name, jobs, work }) => {
      const options = { role: name === 'orders' ? name : role }
      return method === 'once'
        ? jobs.once('cleanup', work(2000), options)
        : jobs.schedule('cleanup', '1 0 * * * *', work(2000), options)
    })
    for (const name of ['orders', 'mail']) {
      fleet.start(name, { options: { roles: [name] } })
      fleet.cluster.advanceBy(1600)
    }
    expect(fleet.calls).toMatchObject([{ node: 'orders' }])
    expect(fleet.messagesOf('job-skipped')).toEqual([
      expect.stringContaining(`has ${described} on this node and role "orders" on orders:7000`),
    ])
  },
)

test('close() aborts the current run, which a peer then repeats, and later calls are rejected', async () => {
  const fleet = new JobFleet(() => undefined)
  const a = fleet.start('a')
  const b = fleet.start('b')
  const outcome = a.jobs.once('import', a.work(60_000)).catch((error: unknown) => error)
  const isReady = jest.fn()
  void a.jobs.ready().then(isReady)
  fleet.untilNextCall()
  void b.jobs.once('import', b.work())
  const closed = a.jobs[Symbol.asyncDispose]()
  await fleet.cluster.advanceByAsync(3000)
  await closed
  expect(isReady).toHaveBeenCalled()
  expect(fleet.events.map(({ node, kind }) => `${node} ${kind}`)).toEqual([
    'a started',
    'a aborted',
    'b started',
    'b completed',
  ])
  expect(await outcome).toBeInstanceOf(LifecycleError)
  expect(() => a.jobs.schedule('report', '0 3 * * *', nothing)).toThrow(LifecycleError)
  await expect(a.jobs.ready()).rejects.toThrow(LifecycleError)
})

test("a job registered during a request runs outside that request's async context", async () => {
  const storage = new AsyncLocalStorage<string>()
  const stores: unknown[] = []
  await storage.run('request', () => failureOf(() => stores.push(storage.getStore())))
  expect(stores).toEqual([undefined])
})

test.each([
  [undefined, 'starting'],
  [false, 'ready'],
])('with delaysReady: %p, a node that is still loading the job records is %s', (delaysReady, status) => {
  const cluster = new SimulatedCluster()
  createJobs(cluster.start('holder'))
  cluster.advanceBy(1000)
  const gossip = cluster.prepare('a')
  createJobs(gossip, { delaysReady })
  cluster.run('a')
  cluster.runUntil(() => gossip.status !== 'joining', 1000, 1)
  cluster.pause('holder')
  cluster.advanceBy(2000)
  expect(gossip.status).toBe(status)
  cluster.resume('holder')
  cluster.advanceBy(2000)
  expect(gossip.status).toBe('ready')
})

test('calls to once() share a single run until keepMs has elapsed', async () => {
  const cluster = new SimulatedCluster()
  const { once } = createJobs(cluster.start('a'))
  const work = jest.fn()
  for (const calls of [1, 1, 2]) {
    await cluster.settle(Promise.all([1, 2].map(() => once('import', work, { keepMs: 1000 }))))
    expect(work).toHaveBeenCalledTimes(calls)
    cluster.advanceBy(600)
  }
})
