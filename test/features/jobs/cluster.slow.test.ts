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

describe('a long job', () => {
  test('never overlaps itself, and its late runs follow in order; those that are 5 s late are reported', () => {
    const fleet = scheduling(everySecond, 2500)
    fleet.cluster.advanceBy(25_000)
    expect(overlapping(fleet.calls)).toEqual([])
    expect(fleet.seconds).toEqual(range(1, 10))
    expect(
      fleet.diagnostics.map(({ message }) => Number(/:(\d\d).000Z" is starting [\d.]+ s late/.exec(message)?.[1])),
    ).toEqual(range(5, 10))
  })

  test('with catchUpMs 0 goes on with the newest run, and reports the skipped ones', () => {
    const fleet = scheduling(everySecond, 2550, { catchUpMs: 0 })
    fleet.cluster.advanceBy(10_000)
    expect(fleet.seconds).toEqual([1, 3, 6, 8])
    expect(kindsOf(fleet.diagnostics)).toEqual(['job-skipped', 'job-skipped', 'job-skipped'])
    expect(fleet.diagnostics[0]?.message).toMatch(/from 2026-01-01T00:00:02.000Z to just before 2026-01-01T00:00:03/)
  })

  test('makes up for the runs of the last minute by default, and for the newest one before them', () => {
    const fleet: JobFleet = new JobFleet(({ jobs, work }) =>
      jobs.schedule('report', every10s, (run) => work(fleet.calls.length === 0 ? 95_000 : 0)(run)),
    )
    fleet.startThree().cluster.advanceBy(109_000)
    expect(fleet.seconds).toEqual([10, 40, 50, 60, 70, 80, 90, 100])
  })

  test('ends on its node before that node leaves, and the next run waits for it', () => {
    const fleet = scheduling(everySecond, 4000)
    const first = fleet.untilNextCall()
    fleet.cluster.leave(first.node)
    const second = fleet.untilNextCall()
    expect(first.endMs).toBeCloseTo(first.startMs + 4000)
    expect(second.startMs).toBeGreaterThan(first.endMs)
    fleet.cluster.advanceBy(1000)
    expect([fleet.seconds, second.attempt, fleet.cluster.names.length]).toEqual([[1, 2], 1, 2])
  })

  test('that never ends is reported', () => {
    const fleet = scheduling(every10s, 1e9)
    fleet.cluster.advanceBy(90_000)
    expect([fleet.seconds, kindsOf(fleet.diagnostics)]).toEqual([[10], ['job-late']])
  })
})

describe('an interrupted run', () => {
  test.each<[string, (fleet: JobFleet, node: string) => unknown]>([
    ['crashes', ({ cluster }, node) => cluster.crash(node)],
    ['outlasts the timeout of leave', ({ cluster }, node) => cluster.gossip(node).leave({ timeoutMs: 500 })],
    [
      'restarts under its name',
      (fleet, node) => {
        fleet.cluster.crash(node)
        fleet.start(node)
      },
    ],
  ])('starts again as attempt 2 when its node %s', (_, interrupt) => {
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

  test('is not repeated if it completes just before the timeout of leave', () => {
    const fleet = scheduling(every10s, 3000)
    void fleet.cluster.gossip(fleet.untilNextCall().node).leave({ timeoutMs: 3500 })
    fleet.cluster.advanceBy(8000)
    expect(fleet.events.map(({ kind }) => kind)).toEqual(['started', 'completed'])
  })

  test('fails after maxAttempts, so a job that kills its process spares the last node', () => {
    const fleet = scheduling('0 * * * * *', 3000, { maxAttempts: 2 })
    for (let i = 0; i < 2; i++) fleet.cluster.crash(fleet.untilNextCall().node)
    fleet.untilNextCall()
    expect(fleet.seconds).toEqual([60, 60, 120])
    expect(fleet.diagnostics).toMatchObject([
      { kind: 'job-repeated' },
      { kind: 'job-failed', message: expect.stringMatching(/attempt 2 was interrupted/) as string },
    ])
  })

  test('is aborted on a node that wakes from a pause and finds that another node repeats it', () => {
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

  test('that ends after a long pause does not make the cluster repeat the runs since then', () => {
    const fleet = scheduling(every10s, 3000)
    const { node } = fleet.untilNextCall()
    fleet.cluster.pause(node)
    fleet.cluster.advanceBy(95_000)
    fleet.cluster.resume(node)
    fleet.cluster.advanceBy(10_000)
    expect(fleet.seconds).toEqual([10, ...range(1, 11).map((i) => 10 * i)])
  })

  test('that fails after a pause does not end the attempt that replaces it', () => {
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

  test.each([-50, 50])('is not begun by a node that pauses %i ms after its time and is replaced', (afterMs) => {
    const link = { latencyMs: 40 }
    const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work()), { link }).startThree()
    const { node } = fleet.untilNextCall()
    fleet.cluster.scheduler.advanceTo(20_000 + afterMs)
    fleet.cluster.pause(node)
    fleet.cluster.advanceBy(72_000)
    fleet.cluster.resume(node)
    fleet.cluster.advanceBy(5000)
    expect(fleet.seconds).toEqual(range(1, 9).map((i) => 10 * i))
  })
})

test('a run that throws is reported once, no node repeats it, and the next run starts', () => {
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

describe('the nodes that run a job', () => {
  test.each(['a', 'b', 'c'])('are those that have registered it: only %s', (only) => {
    const fleet = new JobFleet(({ name, jobs, work }) => name === only && jobs.schedule('report', every10s, work()))
    fleet.startThree().cluster.advanceBy(25_000)
    expect(fleet.calls.map(({ node }) => node)).toEqual([only, only])
  })

  test('have its role; without one the run is reported, and waits for such a node', () => {
    const fleet = scheduling('0 0 * * * *', 0, { role: 'worker' })
    for (const name of fleet.cluster.names) fleet.cluster.time(name).step(3_590_000)
    fleet.cluster.advanceBy(90_000)
    expect(new Set(kindsOf(fleet.diagnostics))).toEqual(new Set(['job-late']))
    fleet.start('worker', { options: { roles: ['worker'] }, clockOffsetMs: 3_590_000 })
    expect(fleet.untilNextCall()).toMatchObject({ node: 'worker', scheduledMs: 3_600_000 })
  })

  test('exclude a node that has unsubscribed, after its run', () => {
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

  test('exclude a node whose write of the record is refused', () => {
    const fleet = scheduling(every10s, 0)
    const { node } = fleet.untilNextCall()
    fleet.cluster.advanceBy(1000)
    jest.spyOn(MapReplica.prototype, 'write').mockImplementationOnce(() => {
      throw new Error('the map is full') // which takes 128 MiB
    })
    expect(fleet.untilNextCall().node).not.toBe(node)
    expect(fleet.diagnostics[0]?.message).toMatch(/cannot coordinate job/)
  })
})

test('a deploy that changes the expression does not make up for earlier times of the new one', () => {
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

test('a job that is scheduled anew during its run follows the new expression after that run', () => {
  const fleet = new JobFleet(() => undefined)
  const { jobs, work } = fleet.start('a')
  const first = jobs.schedule('report', every10s, work(3000))
  fleet.untilNextCall()
  first.unsubscribe()
  jobs.schedule('report', '*/4 * * * * *', work())
  fleet.cluster.advanceBy(7000)
  expect([fleet.seconds, overlapping(fleet.calls)]).toEqual([[10, 12, 16], []])
})

test('two nodes that register a due job at the same moment and both claim it run it once', () => {
  const fleet = new JobFleet(() => undefined, { link: { latencyMs: 150 } })
  const members = [fleet.start('a'), fleet.start('b')]
  fleet.cluster.advanceBy(9990)
  for (const { jobs, work } of members) jobs.schedule('report', every10s, work())
  fleet.cluster.advanceBy(5000)
  expect(fleet.seconds).toEqual([10])
})

test('the first run of a job is not lost if its only node is replaced at that time', () => {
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
])('a job with the timezone %p runs by the clock of that zone', (timezone, expression) => {
  const fleet = scheduling(expression, 0, { timezone })
  expect(fleet.untilNextCall().scheduledMs).toBe(10_000)
})

describe('once', () => {
  /** Each node calls `once` at its start, and logs how that ended. */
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

  test('runs on one node, and resolves after that on all nodes, also after all have been replaced', async () => {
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

  test('resolves on the other nodes after one of them has repeated the work of a crashed node', async () => {
    const { fleet, outcomes } = calling()
    fleet.cluster.advanceBy(1000)
    fleet.cluster.crash(fleet.calls[0]!.node)
    await fleet.cluster.advanceByAsync(10_000)
    expect(fleet.calls.map(({ attempt }) => attempt)).toEqual([1, 2])
    for (const name of fleet.cluster.names) expect(outcomes.get(name)).toBeGreaterThanOrEqual(fleet.calls[1]!.endMs)
  })

  test('runs again after keepMs', async () => {
    const { fleet } = calling({ keepMs: 5000 })
    await fleet.cluster.advanceByAsync(6000)
    fleet.start('in-time')
    await fleet.cluster.advanceByAsync(4000)
    expect(fleet.calls).toHaveLength(1)
    fleet.start('d')
    expect(fleet.untilNextCall()).toMatchObject({ node: 'd', attempt: 1 })
  })

  test('with a file does not run again after the whole cluster has stopped', async () => {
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
