import { ConfigError, LifecycleError } from 'grapevine-rx'
import { createJobs, type JobStatus, type ScheduleOptions } from 'grapevine-rx/jobs'
import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { timer } from 'rxjs'
import { Timetable } from '../../src/jobs/timetable.js'

const nothing = (): void => undefined

test('a scheduled job starts and completes on time in a marble test', () => {
  withCluster({ nodes: ['a'], columnMs: 1000 }, ({ cluster, expectStream }) => {
    const jobs = createJobs(cluster.gossip('a'))
    jobs.schedule('report', '*/3 * * * * *', () => timer(1000))
    expectStream(jobs.runs$).toBe('---sc-tc-', {
      s: { kind: 'started', id: 'report@2026-01-01T00:00:03.000Z', attempt: 1 },
      t: { kind: 'started', scheduledAt: new Date('2026-01-01T00:00:06Z') },
      c: { kind: 'completed', name: 'report' },
    })
  })
})

test('statuses$ tells a node without the job about its runs, and a late subscriber about the last one', () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  const { statuses$ } = createJobs(b)
  cluster.advanceBy(500)
  const [early, late] = [[] as JobStatus[], [] as JobStatus[]]
  statuses$.subscribe((status) => early.push(status))
  createJobs(a).schedule('report', '*/5 * * * * *', nothing)
  cluster.advanceBy(5500)
  statuses$.subscribe((status) => late.push(status))
  expect(early.map(({ lastRun }) => lastRun?.state)).toEqual([undefined, 'running', 'completed'])
  const lastRun = { scheduledAt: new Date('2026-01-01T00:00:05Z'), attempt: 1, node: 'a:7000', state: 'completed' }
  expect(late).toEqual([{ name: 'report', kind: 'schedule', lastRun, nextRunAt: new Date('2026-01-01T00:00:10Z') }])
})

describe('registration', () => {
  const gossip = new SimulatedCluster().prepare('a')
  const jobs = createJobs(gossip)

  test.each<[string, ScheduleOptions, RegExp]>([
    ['every day', {}, /"every day" is not a cron expression/],
    ['61 * * * *', {}, /is not a cron expression/],
    ['0 0 30 2 *', {}, /no day matches it/],
    ['2027-01-01T00:00:00', {}, /it is a date/],
    ['0 3 * * *', { timezone: 'Europe/Atlantis' }, /"timezone" must be an IANA name/],
    ['0 3 * * *', { timeZone: 'UTC' } as ScheduleOptions, /did you mean "timezone"/],
    ['0 3 * * *', { catchUpMs: NaN }, /"catchUpMs" must be a number of at least 0/],
    ['0 3 * * *', { maxAttempts: 0 }, /"maxAttempts" must be a number of at least 1/],
    ['0 3 * * *', { role: '' }, /"role" must be a non-empty string/],
  ])('schedule throws for %j with %j', (expression, options, message) => {
    const schedule = () => jobs.schedule('report', expression, nothing, options)
    expect(schedule).toThrow(ConfigError)
    expect(schedule).toThrow(message)
  })

  test.each([
    ['its name', ['0 3 * * *', nothing], '"0 3 * * *" and the function nothing'],
    ['its name in @ScheduledJob', ['0 3 * * *', undefined, nothing], '"0 3 * * *" and undefined'],
    ['its expression', ['report', nothing], '"report" and the function nothing'],
  ])('schedule shows the right call for a job without %s', (_, args, given) => {
    const schedule = () => jobs.schedule(...(args as Parameters<typeof jobs.schedule>))
    expect(schedule).toThrow(ConfigError)
    expect(schedule).toThrow(`needs a name and then a cron expression, like "report" and "0 3 * * *", not ${given};`)
  })

  test('a node schedules a name only once at a time', () => {
    const first = jobs.schedule('report', '0 3 * * *', nothing)
    expect(() => jobs.schedule('report', '0 4 * * *', nothing)).toThrow(/has a job "report" already/)
    first.unsubscribe()
    expect(() => jobs.schedule('report', '0 4 * * *', nothing)).not.toThrow()
  })

  test('once rejects an invalid name or work', async () => {
    await expect(jobs.once('', nothing)).rejects.toThrow(/name of a job must be/)
    await expect(jobs.once('import', undefined as never)).rejects.toThrow(/must be a function/)
  })

  test('a second createJobs for one node throws', () => {
    expect(() => createJobs(gossip)).toThrow(/has jobs already/)
  })

  test('once rejects if the node stops before the end, or has stopped', async () => {
    const stopping = new SimulatedCluster().start('a')
    const { once } = createJobs(stopping)
    const waiting = once('import', nothing)
    void stopping.stop()
    await expect(waiting).rejects.toThrow(LifecycleError)
    await expect(once('import', nothing)).rejects.toThrow(LifecycleError)
  })
})

test.each([
  ['begins', '2026-03-28T12:00Z', '2026-03-29T01:00Z', '2026-03-30T00:30Z'],
  ['ends', '2026-10-24T12:00Z', '2026-10-25T00:30Z', '2026-10-26T01:30Z'],
])('a job at 02:30 in Berlin is due once on the day when summer time %s', (_, before, due, next) => {
  const timetable = new Timetable('30 2 * * *', 'Europe/Berlin', 0)
  expect(timetable.after(Date.parse(before))).toBe(Date.parse(due))
  expect(timetable.after(Date.parse(due))).toBe(Date.parse(next))
  expect(timetable.catchUp(Date.parse(due), Date.parse(due) + 7_200_000)).toBe(Date.parse(due))
})
