import { createJobs, type JobStatus, type ScheduleOptions } from 'grapevine-rx/jobs'
import { SimulatedCluster, simulationEpochMs } from 'grapevine-rx/testing'
import { NEVER, Observable } from 'rxjs'
import { JobFleet, kindsOf, overlapping, range, scheduling } from './fleet.js'

const every10s = '*/10 * * * * *'
const dayMs = 86_400_000

/** Returns the diagnostics' kinds, excluding the underlying shared map's reports about a peer's clock. */
const kindsOfJobs = ({ diagnostics }: JobFleet): string[] =>
  kindsOf(diagnostics.filter(({ peer }) => peer === undefined))

describe('when nodes claim a run,', () => {
  test.each([10, 80, 300])(
    'the work starts exactly once even if three new nodes compete over links with %i ms latency',
    (latencyMs) => {
      for (const seed of range(1, 4)) {
        const cluster = new SimulatedCluster({ seed, link: { latencyMs, jitterMs: 5 } })
        const work = jest.fn()
        cluster.start('old')
        for (const name of ['a', 'b', 'c']) {
          cluster.advanceBy(cluster.random() * 200)
          void createJobs(cluster.start(name)).once('migrate', work)
        }
        cluster.advanceBy(20_000)
        expect(work).toHaveBeenCalledTimes(1)
      }
    },
  )

  test('exactly one node wins even if all claims cross on slow links', () => {
    const link = { latencyMs: 900 }
    const fleet = new JobFleet(() => undefined, { link })
    const members = ['a', 'b', 'c'].map((name) => fleet.start(name))
    fleet.cluster.advanceBy(41_000)
    for (const { jobs, work } of members) jobs.schedule('report', every10s, work())
    fleet.cluster.advanceBy(28_000)
    expect([fleet.seconds, kindsOf(fleet.diagnostics)]).toEqual([[50, 60], []])
  })

  test('the next node takes over if the claimer starts draining before its peers confirm the claim', () => {
    const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work()), {
      link: { latencyMs: 80 },
    })
    const { node } = fleet.startThree().untilNextCall()
    fleet.cluster.scheduler.advanceTo(20_050)
    void fleet.cluster.gossip(node).drain()
    const next = fleet.untilNextCall()
    expect([next.node === node, next.scheduledMs, next.attempt, fleet.diagnostics]).toEqual([false, 20_000, 1, []])
  })

  test("a restarted sole seed doesn't repeat a once job that the cluster has already completed", () => {
    const fleet = new JobFleet(({ jobs, work }) => void jobs.once('import', work()).catch(() => undefined))
    for (const name of ['a', 'b', 'c']) fleet.start(name, { seeds: ['a'] })
    fleet.cluster.advanceBy(5000)
    fleet.cluster.leave('a')
    fleet.cluster.advanceBy(7000)
    fleet.start('a', { seeds: ['a'] })
    fleet.cluster.advanceBy(15_000)
    expect(fleet.calls).toHaveLength(1)
  })
})

describe('a job keeps running', () => {
  test('when the first-ranked node has an outdated cron expression', () => {
    const first = scheduling(every10s, 0).untilNextCall().node
    const fleet = new JobFleet(({ name, jobs, work }) =>
      jobs.schedule('report', name === first ? '0 3 * * *' : every10s, work()),
    )
    fleet.startThree().cluster.advanceBy(35_000)
    expect(fleet.calls.map(({ startMs }) => Math.floor(startMs / 100))).toEqual([105, 205, 305])
  })

  test.each([
    ['abc', dayMs],
    ['abc', -dayMs],
    ['ab', dayMs],
    ['ab', -dayMs],
  ])("when the runner's clock is temporarily wrong (nodes: %s, offset: %i ms)", (names, stepMs) => {
    const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work()))
    for (const name of names) fleet.start(name)
    const { node } = fleet.untilNextCall()
    fleet.cluster.time(node).step(stepMs)
    expect([fleet.untilNextCall().node, fleet.untilNextCall().node]).not.toContain(node)
    fleet.cluster.time(node).step(-stepMs)
    fleet.cluster.advanceBy(25_000)
    expect([fleet.seconds, kindsOfJobs(fleet)]).toEqual([[10, 20, 30, 40, 50], ['clock-skew']])
  })

  test('when the only node that has registered it has a wrong clock', () => {
    const fleet = new JobFleet(({ name, jobs, work }) => name === 'c' && jobs.schedule('report', every10s, work()))
    for (const name of ['a', 'b']) fleet.start(name)
    fleet.cluster.advanceBy(2000)
    fleet.start('c', { clockOffsetMs: -dayMs })
    fleet.cluster.advanceBy(23_000)
    expect(fleet.seconds).toEqual([10, 20])
  })

  test.each([dayMs, -dayMs])('when a second node joins with its clock off by %i ms', (clockOffsetMs) => {
    const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work()))
    fleet.start('a')
    fleet.untilNextCall()
    fleet.start('b', { clockOffsetMs })
    fleet.cluster.advanceBy(25_000)
    expect([fleet.seconds, kindsOfJobs(fleet)]).toEqual([[10, 20, 30], ['clock-skew']])
  })

  test("after a partition in which the isolated node's clock jumped a day ahead", () => {
    const fleet = scheduling(every10s, 0, { catchUpMs: 0 })
    fleet.untilNextCall()
    fleet.cluster.network.partition(['a'])
    fleet.cluster.time('a').step(dayMs)
    fleet.cluster.advanceBy(21_000)
    fleet.cluster.network.heal()
    fleet.cluster.advanceBy(24_000)
    expect(fleet.seconds.filter((second) => second < 100)).toEqual([10, 20, 30, 40, 50])
    expect(fleet.diagnostics.map(({ message }) => message).join()).toMatch(/moved job "report" forward to 2026-01-02/)
  })

  test("without repeats after a partition in which the isolated node's clock jumped a day back", () => {
    const fleet = scheduling(every10s, 0)
    fleet.untilNextCall()
    fleet.cluster.network.partition(['a'])
    fleet.cluster.time('a').step(-dayMs)
    fleet.cluster.advanceBy(31_000)
    fleet.cluster.network.heal()
    fleet.cluster.advanceBy(24_000)
    expect(fleet.seconds.filter((second) => second > 0)).toEqual([10, 20, 30, 40, 50, 60])
  })
})

describe('a job that blocks its process', () => {
  const blocking = (durationMs: number, options?: ScheduleOptions): JobFleet => {
    const fleet: JobFleet = new JobFleet(({ name, jobs, work }) => {
      const block$ = new Observable((subscriber) => {
        fleet.cluster.pause(name)
        return fleet.cluster.scheduler.schedule(() => {
          fleet.cluster.resume(name)
          subscriber.complete()
        }, durationMs)
      })
      jobs.schedule(
        'export',
        '10 0 0 * * *',
        (run) => {
          work()(run)
          return block$
        },
        options,
      )
    })
    return fleet.startThree()
  }

  test("starts only once if it blocks for 30 s, and the other nodes report that they're waiting", () => {
    const fleet = blocking(30_000)
    fleet.cluster.advanceBy(25_000)
    fleet.start('new', { seeds: ['a', 'b', 'c'] })
    fleet.cluster.advanceBy(55_000)
    expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
    expect(kindsOf(fleet.diagnostics)).toEqual(['job-late', 'job-late', 'job-late'])
  })

  test("causes a single job-late report, even if the runner's last write reaches the peer late", () => {
    const fleet: JobFleet = new JobFleet(({ name, jobs }) =>
      jobs.schedule('export', '10 0 0 * * *', () => {
        const { cluster } = fleet
        cluster.network.setLink(name, name === 'a' ? 'b' : 'a', { latencyMs: 15_000 })
        cluster.scheduler.schedule(() => {
          cluster.pause(name)
          cluster.network.heal()
        }, 5)
        return NEVER
      }),
    )
    for (const name of ['a', 'b']) fleet.start(name)
    fleet.cluster.advanceBy(30_000)
    expect(kindsOf(fleet.diagnostics)).toEqual(['job-late'])
  })

  test('is repeated after one minute, then after two more, if it blocks forever', () => {
    const fleet = blocking(dayMs)
    fleet.cluster.advanceBy(210_000)
    expect(fleet.calls.map(({ startMs }) => Math.floor(startMs / 30_000) * 30)).toEqual([0, 60, 180])
  })

  test("fails after timeoutMs, and isn't repeated on another node", () => {
    const fleet = blocking(dayMs, { timeoutMs: 8000 })
    fleet.cluster.advanceBy(30_000)
    expect(fleet.calls).toHaveLength(1)
    expect(fleet.diagnostics.at(-1)?.message).toMatch(/failed: .* was unresponsive for longer than "timeoutMs"/)
  })

  test('is repeated as soon as that process restarts', () => {
    const fleet = blocking(dayMs)
    const { node } = fleet.untilNextCall()
    fleet.cluster.advanceBy(10_000)
    fleet.cluster.crash(node)
    fleet.start(node)
    expect(fleet.untilNextCall().startMs).toBeLessThan(22_000)
  })
})

test('a run whose machine disappears is repeated within seconds and reported as job-repeated', () => {
  const fleet = scheduling('0 * * * * *', 30_000)
  const { node } = fleet.untilNextCall()
  fleet.cluster.network.partition([node])
  fleet.cluster.crash(node)
  expect(fleet.untilNextCall().startMs).toBeLessThan(65_000)
  expect(kindsOf(fleet.diagnostics)).toEqual(['job-repeated'])
})

test('a job runs on both sides of a partition, then on one node after it heals, and the repeats are reported', () => {
  const fleet = scheduling(every10s, 0)
  fleet.cluster.advanceBy(11_000)
  fleet.cluster.network.partition(['a'])
  fleet.cluster.advanceBy(20_000)
  fleet.cluster.network.heal()
  fleet.cluster.advanceBy(20_000)
  expect(fleet.seconds).toEqual([10, 20, 20, 30, 30, 40, 50])
  expect(new Set(kindsOf(fleet.diagnostics))).toEqual(new Set(['job-repeated']))
})

test("a node doesn't report clock skew when it reads its peers' replies after a pause", () => {
  const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work(1000)), {
    link: { latencyMs: 40 },
  })
  const { node } = fleet.startThree().untilNextCall()
  fleet.cluster.advanceBy(20)
  fleet.cluster.pause(node)
  fleet.cluster.advanceBy(8000)
  fleet.cluster.resume(node)
  fleet.cluster.advanceBy(5000)
  expect(fleet.seconds).toEqual([10, 20])
  expect(kindsOf(fleet.diagnostics)).not.toContain('clock-skew')
})

test("a node doesn't report clock skew when its peers respond slowly", () => {
  const fleet = new JobFleet(({ jobs, work }) => jobs.schedule('report', every10s, work()), {
    link: { latencyMs: 40 },
    options: { pauseToleranceMs: 60_000 },
  })
  const { node } = fleet.startThree().untilNextCall()
  // Advance until the next claim is in flight, then delay the peers' responses.
  fleet.cluster.advanceBy(20_010 - fleet.nowMs)
  for (const peer of fleet.cluster.names) fleet.cluster.network.setLink(peer, node, { loss: 1 })
  fleet.cluster.advanceBy(6000)
  for (const peer of fleet.cluster.names) fleet.cluster.network.setLink(peer, node, { loss: 0 })
  fleet.cluster.advanceBy(9000)
  expect(kindsOf(fleet.diagnostics)).not.toContain('clock-skew')
  expect(fleet.seconds).toEqual([10, 20, 30])
})

test('a lower-ranked node starts overdue runs back to back, without waiting its turn before each one', () => {
  const first = scheduling(every10s, 0).untilNextCall().node
  const only = first === 'a' ? 'b' : 'a'
  const fleet = new JobFleet(
    ({ name, jobs, work }) => name === only && jobs.schedule('report', '* * * * * *', work(900)),
  )
  fleet.startThree().cluster.advanceBy(20_990)
  expect(fleet.seconds).toEqual(range(1, 20))
})

test('by default, a run can be interrupted by leave() and repeated any number of times', () => {
  const fleet = scheduling('0 * * * * *', 30_000)
  for (let i = 0; i < 5; i++) {
    void fleet.cluster.gossip(fleet.untilNextCall().node).leave({ timeoutMs: 500 })
    fleet.start(`new-${i}`, { seeds: fleet.cluster.names })
  }
  expect([fleet.untilNextCall().attempt, overlapping(fleet.calls)]).toEqual([6, []])
})

test("a removed job's record expires after a week, so adding the job back doesn't start a stale run", () => {
  const fleet = new JobFleet(() => undefined)
  const { jobs, work } = fleet.start('a')
  const nextRunsAfter = (stepMs: number): JobStatus['nextRunAt'][] => {
    const times: JobStatus['nextRunAt'][] = []
    fleet.cluster.time('a').step(stepMs)
    fleet.cluster.advanceBy(1000)
    jobs.statuses$.subscribe(({ nextRunAt }) => times.push(nextRunAt)).unsubscribe()
    return times
  }
  const job = jobs.schedule('reminder', '0 9 * * *', work())
  fleet.cluster.advanceBy(1000)
  job.unsubscribe()
  expect([nextRunsAfter(7 * dayMs).length, nextRunsAfter(dayMs).length]).toEqual([1, 0])
  jobs.schedule('reminder', '0 9 * * *', work())
  expect(nextRunsAfter(0)).toEqual([new Date(simulationEpochMs + 8.375 * dayMs)])
  expect([fleet.calls, kindsOf(fleet.diagnostics)]).toEqual([[], ['job-skipped']])
})

test('a rescheduled job keeps its next run even if that run is more than a week away', () => {
  const fleet = new JobFleet(() => undefined)
  const { jobs, work } = fleet.start('a')
  const daily = jobs.schedule('report', '10 0 0 * * *', work())
  fleet.untilNextCall()
  fleet.cluster.advanceBy(1000)
  daily.unsubscribe()
  jobs.schedule('report', '10 0 0 9 * *', work()) // due a week after the next daily run, just when the record expires
  fleet.cluster.time('a').step(8 * dayMs - 10_000)
  fleet.cluster.advanceBy(20_000)
  expect([fleet.seconds, fleet.diagnostics]).toEqual([[10, 10 + 8 * 86_400], []])
})

test('while nodes disagree on the cron expression, each scheduled run either starts or is reported as skipped', () => {
  const first = scheduling(every10s, 0).untilNextCall().node
  const other = first === 'a' ? 'b' : 'a'
  const expressions = { [first]: '10,14 * * * * *', [other]: '12,20 * * * * *' }
  const fleet = new JobFleet(({ name, jobs, work }) =>
    jobs.schedule('report', expressions[name] ?? '10,14 * * * * *', work(5000)),
  )
  fleet.startThree().cluster.advanceBy(30_000)
  expect(fleet.seconds).toEqual([10, 14, 20])
  expect(fleet.diagnostics.map(({ kind, message }) => `${kind}: ${message}`)).toEqual([
    expect.stringMatching(
      /^job-skipped: .* from \S+:12.000Z to just before \S+:14.000Z, because .* different cron expression/,
    ),
  ])
})

test('if a partition heals while both sides are executing the same run, one aborts and the other finishes', () => {
  const fleet = scheduling('20 0 0 * * *', 30_000)
  fleet.cluster.advanceBy(5000)
  fleet.cluster.network.partition(['a'])
  fleet.cluster.advanceBy(20_000)
  fleet.cluster.network.heal()
  fleet.cluster.advanceBy(30_000)
  expect(kindsOf(fleet.events)).toEqual(['started', 'started', 'aborted', 'completed'])
  expect(kindsOf(fleet.diagnostics)).toContain('job-repeated')
})

test("a new node doesn't assume that a runner has restarted while still fetching the runner's values", () => {
  const fleet = new JobFleet(() => undefined, { link: { latencyMs: 40 } })
  const runner = fleet.cluster.prepare('runner')
  for (const i of range(1, 1000)) runner.set(`key-${i}`, 'x'.repeat(4000))
  const work = jest.fn(() => NEVER)
  createJobs(runner).schedule('export', '10 0 0 * * *', work)
  fleet.cluster.run('runner')
  fleet.start('other', { seeds: ['runner'] })
  fleet.cluster.advanceBy(12_000)
  fleet.cluster.pause('runner')
  fleet.cluster.advanceBy(15_000)
  fleet.start('new', { seeds: ['other'] }).jobs.schedule('export', '10 0 0 * * *', work)
  fleet.cluster.advanceBy(5000)
  fleet.cluster.resume('runner')
  fleet.cluster.advanceBy(10_000)
  expect(work).toHaveBeenCalledTimes(1)
})
