import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createGossip } from 'grapevine-rx'
import { createJobs, JobError, type OnceOptions } from 'grapevine-rx/jobs'
import { concat, throwError } from 'rxjs'
import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { JobFleet, kindsOf, overlapping, range, scheduling } from './fleet.js'

const everySecond = '* * * * * *'
const every10s = '*/10 * * * * *'

describe('a long-running job', () => {
  test('starts overdue runs in order without overlap, and reports those over 5 s late', () => {
    const fleet = scheduling(everySecond, 2500)
    fleet.cluster.advanceBy(25_000)
    expect(overlapping(fleet.calls)).toEqual([])
    expect(fleet.seconds).toEqual(range(1, 10))
    expect(
      fleet.diagnostics.map(({ message }) => Number(/:(\d\d).000Z" is starting [\d.]+ s late/.exec(message)?.[1])),
    ).toEqual(range(5, 10))
  })

  test('skips to the newest run and reports the skipped ones when catchUpMs is 0', () => {
    const fleet = scheduling(everySecond, 2550, { catchUpMs: 0 })
    fleet.cluster.advanceBy(10_000)
    expect(fleet.seconds).toEqual([1, 3, 6, 8])
    expect(kindsOf(fleet.diagnostics)).toEqual(['job-skipped', 'job-skipped', 'job-skipped'])
    expect(fleet.diagnostics[0]?.message).toMatch(/from 2026-01-01T00:00:02.000Z to just before 2026-01-01T00:00:03/)
  })

  test("catches up on the last minute's runs by default, plus the newest run before that minute", () => {
    const fleet: JobFleet = new JobFleet(({ jobs, work }) =>
      jobs.schedule('report', every10s, (run) => work(fleet.calls.length === 0 ? 95_000 : 0)(run)),
    )
    fleet.startThree().cluster.advanceBy(109_000)
    expect(fleet.seconds).toEqual([10, 40, 50, 60, 70, 80, 90, 100])
  })

  test("finishes its run before the node leaves, and the next run doesn't start until then", () => {
    const fleet = scheduling(everySecond, 4000)
    const first = fleet.untilNextCall()
    fleet.cluster.leave(first.node)
    const second = fleet.untilNextCall()
    expect(first.endMs).toBeCloseTo(first.startMs + 4000)
    expect(second.startMs).toBeGreaterThan(first.endMs)
    fleet.cluster.advanceBy(1000)
    expect([fleet.seconds, second.attempt, fleet.cluster.names.length]).toEqual([[1, 2], 1, 2])
  })

  test('is reported as job-late if it never finishes', () => {
    const fleet = scheduling(every10s, 1e9)
    fleet.cluster.advanceBy(90_000)
    expect([fleet.seconds, kindsOf(fleet.diagnostics)]).toEqual([[10], ['job-late']])
  })
})

describe('an interrupted run', () => {
  test.each<[string, (fleet: JobFleet, node: string) => unknown]>([
    ['crashes', ({ cluster }, node) => cluster.crash(node)],
    ['times out while leaving', ({ cluster }, node) => cluster.gossip(node).leave({ timeoutMs: 500 })],
    [
      'restarts with the same name',
      (fleet, node) => {
        fleet.cluster.crash(node)
        fleet.start(node)
      },
    ],
  ])('is repeated as attempt 2 when its node %s', (_, interrupt) => {
    const fleet = scheduling(every10s, 3000)
    interrupt(fleet, fleet.untilNextCall().node)
    fleet.cluster.advanceBy(14_000)
    expect(fleet.events.map(({ kind, attempt }) => `${kind} ${attempt}`).join(', ')).toBe(
      'started 1, aborted 1, started 2, completed 2, started 1, completed 1',
    )
    expect([fleet.seconds, overlapping(fleet.calls)]).toEqual([[10, 10, 20], []])
    const [first, repeated, next] = fleet.events.filter(({ kind }) => kind === 'started').map(({ id }) => id)
    expect([repeated === first, next === first]).toEqual([true, false])
  })

  test("isn't repeated if it completes just before leave() times out", () => {
    const fleet = scheduling(every10s, 3000)
    void fleet.cluster.gossip(fleet.untilNextCall().node).leave({ timeoutMs: 3500 })
    fleet.cluster.advanceBy(8000)
    expect(fleet.events.map(({ kind }) => kind)).toEqual(['started', 'completed'])
  })

  test("fails after maxAttempts, so a job that crashes its process can't take down every node", () => {
    const fleet = scheduling('0 * * * * *', 3000, { maxAttempts: 2 })
    for (let i = 0; i < 2; i++) fleet.cluster.crash(fleet.untilNextCall().node)
    fleet.untilNextCall()
    expect(fleet.seconds).toEqual([60, 60, 120])
    expect(fleet.diagnostics).toMatchObject([
      { kind: 'job-repeated' },
      { kind: 'job-failed', message: expect.stringMatching(/attempt 2 was interrupted/) as string },
    ])
  })

  test('is aborted when its node resumes from a pause and finds that a peer has taken over', () => {
    const fleet = scheduling('10 0 * * * *', 90_000)
    const { node } = fleet.untilNextCall()
    fleet.cluster.pause(node)
    fleet.untilNextCall()
    fleet.cluster.resume(node)
    fleet.cluster.advanceBy(95_000)
    expect(fleet.events.map(({ kind, attempt }) => `${kind} ${attempt}`)).toEqual([
      'started 1',
      'started 2',
      'aborted 1',
      'completed 2',
    ])
  })

  test("doesn't cause later runs to be repeated if it finishes after a long pause", () => {
    const fleet = scheduling(every10s, 3000)
    const { node } = fleet.untilNextCall()
    fleet.cluster.pause(node)
    fleet.cluster.advanceBy(95_000)
    fleet.cluster.resume(node)
    fleet.cluster.advanceBy(10_000)
    expect(fleet.seconds).toEqual([10, ...range(1, 11).map((i) => 10 * i)])
  })

  test("isn't aborted on the new runner when the paused attempt resumes and fails", () => {
    const fleet: JobFleet = new JobFleet(({ jobs, work }) => {
      const fail$ = throwError(() => new Error('timeout'))
      jobs.schedule('report', '10 0 * * * *', (run) =>
        run.attempt === 1 ? concat(work(1000)(run), fail$) : work(10_000)(run),
      )
    }).startThree()
    const { node } = fleet.untilNextCall()
    fleet.cluster.pause(node)
    fleet.untilNextCall()
    fleet.cluster.resume(node)
    fleet.cluster.advanceBy(15_000)
    expect(kindsOf(fleet.events)).toEqual(['started', 'started', 'failed', 'completed'])
  })

  test.each([-50, 50])(
    "isn't duplicated if a peer takes over from a node that pauses at the scheduled time (offset: %i ms)",
    (afterMs) => {
      const link = { latencyMs: 40 }
      const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work()), { link }).startThree()
      const { node } = fleet.untilNextCall()
      fleet.cluster.scheduler.advanceTo(20_000 + afterMs)
      fleet.cluster.pause(node)
      fleet.cluster.advanceBy(72_000)
      fleet.cluster.resume(node)
      fleet.cluster.advanceBy(5000)
      expect(fleet.seconds).toEqual(range(1, 9).map((i) => 10 * i))
    },
  )
})

test("a run that throws is reported once, isn't repeated, and doesn't block the next run", () => {
  const error = new Error('no printer')
  const fail = (): never => {
    throw error
  }
  const fleet = new JobFleet(({ jobs }) => jobs.schedule('report', every10s, fail)).startThree()
  fleet.cluster.advanceBy(25_000)
  expect(kindsOf(fleet.events)).toEqual(['started', 'failed', 'started', 'failed'])
  expect(fleet.events[1]?.error).toBe(error)
  expect(kindsOf(fleet.diagnostics)).toEqual(['job-failed', 'job-failed'])
  expect(fleet.diagnostics[0]?.message).toMatch(/report@2026-01-01T00:00:10.000Z.*no printer/)
})

describe('choosing a runner', () => {
  test.each(['a', 'b', 'c'])('node %s runs the job if no other node has registered it', (only) => {
    const fleet = new JobFleet(({ name, jobs, work }) => name === only && jobs.schedule('report', every10s, work()))
    fleet.startThree().cluster.advanceBy(25_000)
    expect(fleet.calls.map(({ node }) => node)).toEqual([only, only])
  })

  test("if no node has the job's role, the run is reported as late and waits for such a node", () => {
    const fleet = scheduling('0 0 * * * *', 0, { role: 'worker' })
    for (const name of fleet.cluster.names) fleet.cluster.time(name).step(3_590_000)
    fleet.cluster.advanceBy(90_000)
    expect(new Set(kindsOf(fleet.diagnostics))).toEqual(new Set(['job-late']))
    fleet.start('worker', { options: { roles: ['worker'] }, clockOffsetMs: 3_590_000 })
    expect(fleet.untilNextCall()).toMatchObject({ node: 'worker', scheduledMs: 3_600_000 })
  })

  test('a node that unsubscribes finishes its current run, and another node takes the next one', () => {
    const removals = new Map<string, () => void>()
    const fleet = new JobFleet(({ name, jobs, work }) => {
      const job = jobs.schedule('report', everySecond, work(2000))
      removals.set(name, () => job.unsubscribe())
    }).startThree()
    const { node } = fleet.untilNextCall()
    removals.get(node)?.()
    expect(fleet.untilNextCall().node).not.toBe(node)
    expect([fleet.seconds, overlapping(fleet.calls)]).toEqual([[1, 2], []])
  })

  test("if a node fails to write the job's record, another node takes the run", () => {
    const fleet = scheduling(every10s, 0)
    const { node } = fleet.untilNextCall()
    fleet.cluster.advanceBy(1000)
    jest.spyOn(MapReplica.prototype, 'write').mockImplementationOnce(() => {
      throw new Error('the map is full') // really filling it would take 128 MiB
    })
    expect(fleet.untilNextCall().node).not.toBe(node)
    expect(fleet.diagnostics[0]?.message).toMatch(/cannot coordinate job/)
  })
})

test("after a deploy changes the cron expression, the job doesn't catch up on the new expression's past runs", () => {
  const fleet = new JobFleet(({ name, jobs, work }) =>
    jobs.schedule('report', `${name === 'old' ? 10 : 20} * * * * *`, work()),
  )
  fleet.start('old')
  fleet.cluster.advanceBy(30_000)
  fleet.start('new')
  fleet.cluster.advanceBy(3000)
  fleet.cluster.leave('old')
  fleet.untilNextCall()
  expect(fleet.seconds).toEqual([10, 80])
})

test('a job rescheduled while running uses the new cron expression for its next run', () => {
  const fleet = new JobFleet(() => undefined)
  const { jobs, work } = fleet.start('a')
  const first = jobs.schedule('report', every10s, work(3000))
  fleet.untilNextCall()
  first.unsubscribe()
  jobs.schedule('report', '*/4 * * * * *', work())
  fleet.cluster.advanceBy(7000)
  expect([fleet.seconds, overlapping(fleet.calls)]).toEqual([[10, 12, 16], []])
})

test('a due job runs once when two nodes register and claim it simultaneously', () => {
  const fleet = new JobFleet(() => undefined, { link: { latencyMs: 150 } })
  const members = [fleet.start('a'), fleet.start('b')]
  fleet.cluster.advanceBy(9990)
  for (const { jobs, work } of members) jobs.schedule('report', every10s, work())
  fleet.cluster.advanceBy(5000)
  expect(fleet.seconds).toEqual([10])
})

test("a job's first run isn't lost if it falls due while the job's only node is being replaced", () => {
  const fleet = new JobFleet(({ name, jobs, work }) => name !== 'web' && jobs.schedule('report', every10s, work()))
  for (const name of ['web', 'old']) fleet.start(name)
  fleet.cluster.advanceBy(9000)
  fleet.cluster.leave('old')
  fleet.cluster.advanceBy(3000)
  fleet.start('new')
  expect(fleet.untilNextCall()).toMatchObject({ node: 'new', scheduledMs: 10_000 })
})

test.each([
  [undefined, '10 0 0 * * *'],
  ['Asia/Kolkata', '10 30 5 * * *'],
])("a job with timezone %p runs on that zone's local time", (timezone, expression) => {
  const fleet = scheduling(expression, 0, { timezone })
  expect(fleet.untilNextCall().scheduledMs).toBe(10_000)
})

describe('jobs.once()', () => {
  /** Starts three nodes that each call `once` on startup. `outcomes` holds each call's resolve time or error. */
  const calling = (options: OnceOptions = {}, fails = false) => {
    const outcomes = new Map<string, unknown>()
    const fleet: JobFleet = new JobFleet(({ name, jobs, work }) =>
      jobs.once('import', fails ? () => Promise.reject(new Error('no file')) : work(2000), options).then(
        () => outcomes.set(name, fleet.nowMs),
        (error: unknown) => outcomes.set(name, error),
      ),
    )
    return { fleet: fleet.startThree(), outcomes }
  }

  test('runs the work on one node and resolves on all of them, including nodes that join later', async () => {
    const { fleet, outcomes } = calling()
    await fleet.cluster.advanceByAsync(5000)
    for (const name of ['a', 'b', 'c']) {
      fleet.start(`new-${name}`)
      await fleet.cluster.advanceByAsync(1000)
      fleet.cluster.leave(name)
      await fleet.cluster.advanceByAsync(1000)
    }
    expect([fleet.calls.length, outcomes.size]).toEqual([1, 6])
    for (const resolvedMs of outcomes.values()) expect(resolvedMs).toBeGreaterThanOrEqual(fleet.calls[0]!.endMs)
  })

  test('rejects on all nodes if the work rejects', async () => {
    const { fleet, outcomes } = calling({}, true)
    await fleet.cluster.advanceByAsync(5000)
    expect(kindsOf(fleet.events)).toEqual(['started', 'failed'])
    const { node, error } = fleet.events[1]!
    const expected = new JobError(`job "import" failed on ${node}:7000: Error: no file`)
    expect([...outcomes.values()].map(String)).toEqual([expected, expected, expected].map(String))
    expect(outcomes.get(node)).toMatchObject({ code: 'JOB', cause: error })
  })

  test("resolves on the surviving nodes after one of them repeats a crashed node's work", async () => {
    const { fleet, outcomes } = calling()
    fleet.cluster.advanceBy(1000)
    fleet.cluster.crash(fleet.calls[0]!.node)
    await fleet.cluster.advanceByAsync(10_000)
    expect(fleet.calls.map(({ attempt }) => attempt)).toEqual([1, 2])
    for (const name of fleet.cluster.names) expect(outcomes.get(name)).toBeGreaterThanOrEqual(fleet.calls[1]!.endMs)
  })

  test('runs the work again after keepMs', async () => {
    const { fleet } = calling({ keepMs: 5000 })
    await fleet.cluster.advanceByAsync(6000)
    fleet.start('in-time')
    await fleet.cluster.advanceByAsync(4000)
    expect(fleet.calls).toHaveLength(1)
    fleet.start('d')
    expect(fleet.untilNextCall()).toMatchObject({ node: 'd', attempt: 1 })
  })

  test("doesn't repeat the work after a full cluster restart if the records are saved to a file", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'jobs-'))
    const work = jest.fn()
    try {
      for (let start = 0; start < 2; start++) {
        const gossip = createGossip({ cluster: 'jobs' })
        const { once } = createJobs(gossip, { file: join(folder, 'jobs.json') })
        await Promise.all([once('import', work), once('import', work), gossip.start()]).finally(() => gossip.leave())
      }
    } finally {
      rmSync(folder, { recursive: true })
    }
    expect(work).toHaveBeenCalledTimes(1)
  })
})
