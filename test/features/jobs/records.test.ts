// Tests how run records are ordered, and how a node reacts to each kind of record it finds.
import { createJobs, type JobRun, type JobStatus, type JobWork, type ScheduleOptions } from 'grapevine-rx/jobs'
import { SimulatedCluster, simulationEpochMs } from 'grapevine-rx/testing'
import { NEVER, throwError } from 'rxjs'
import { ClusterClock } from '../../../src/features/common/cluster-clock.js'
import { compareRecords, followsFrom, predecessorsAfter, type RunRecord } from '../../../src/features/jobs/record.js'
import { Records } from '../../../src/features/jobs/records.js'
import { JobFleet, kindsOf } from './fleet.js'

type Fields = Partial<RunRecord>

const key = 'schedule:report'
const weekMs = 7 * 86_400_000
const at = (seconds: number): number => simulationEpochMs + 1000 * seconds
const record = (fields: Fields): RunRecord => ({
  format: 1,
  epoch: 1,
  atMs: at(0),
  round: 1,
  attempt: 1,
  interruptions: 0,
  failures: 0,
  state: 'started',
  node: 'gone',
  processId: 1,
  predecessors: [],
  ...fields,
})

test.each<[Fields, Fields]>([
  [{ epoch: 2, round: 0 }, {}],
  [{}, { round: 0, atMs: at(1) }],
  [{ atMs: at(1) }, { state: 'completed' }],
  [{ state: 'completed' }, { round: 2 }],
  [{ round: 2 }, { state: 'failed' }],
  [{ state: 'failed' }, { state: 'pending' }],
  [{ state: 'pending' }, { node: 'z' }],
  [{}, { state: 'claimed', node: 'z' }],
  [{ node: 'z' }, { processId: 2 }],
  [{ processId: 2 }, {}],
])('a record with %j supersedes one with %j', (later, earlier) => {
  expect(compareRecords(record(later), record(earlier))).toBe(1)
  expect(compareRecords(record(earlier), record(later))).toBe(-1)
})

describe("a claim's predecessors", () => {
  const runners = (...ids: number[]) => ids.map((processId) => ({ processId, atMs: at(0) }))

  test('are the last five distinct runners', () => {
    expect(predecessorsAfter(record({ predecessors: runners(2, 1, 3, 4, 5, 6) }))).toEqual(runners(1, 2, 3, 4, 5))
    expect(predecessorsAfter(record({ round: 0 }))).toEqual([])
  })

  test.each<[number[], Fields, boolean]>([
    [[1], {}, true],
    [[1], { atMs: at(1) }, false],
    [[3, 4, 5], {}, false],
    [[3, 4, 5, 6], {}, true],
    [[], { state: 'claimed' }, true],
    [[], { state: 'pending', attempt: 0 }, true],
  ])('decide the result of followsFrom (predecessors: %j, last record: %j)', (ids, last, knew) => {
    expect(followsFrom(record({ processId: 2, predecessors: runners(...ids) }), record(last))).toBe(knew)
  })
})

describe('ClusterClock', () => {
  const clockAmong = (...offsetsMs: number[]) => {
    const own = { monotonicMs: 0, wallMs: 0, isCurrent: true }
    const report = jest.fn()
    const peers = { isCurrent: () => own.isCurrent, offsetsMs: () => offsetsMs }
    return { clock: new ClusterClock({ clock: () => own, report }, peers), own, report }
  }

  test.each([
    [[5000, 9000], 0],
    [[5001, 10_000], 5001],
    [[-9000, 9000], 0],
    [[9000], 9000],
    [[-9000], -9000],
  ])('on a new node whose own clock reads 0, turns the peer times %j into the cluster time %d', (offsetsMs, nowMs) => {
    const { clock, report } = clockAmong(...offsetsMs)
    expect([clock.nowMs(), clock.nowMs(), clock.isOwnWrong]).toEqual([nowMs, nowMs, nowMs !== 0])
    expect(report).toHaveBeenCalledTimes(nowMs === 0 ? 0 : 1)
  })

  test.each([true, false])("doesn't take a suspend for a wrong clock (isCurrent: %p)", (isCurrent) => {
    const { clock, own, report } = clockAmong(-10, 10)
    clock.nowMs()
    Object.assign(own, { wallMs: 600_000, sleptMs: 600_000, isCurrent })
    expect([clock.nowMs(), clock.unixMsAt(0)]).toEqual([600_000, 0])
    expect(report).not.toHaveBeenCalled()
  })

  test.each([true, false])(
    'ignores a local clock jump if it has one peer, and only sets isOwnWrong if up to date (isCurrent: %p)',
    (isCurrent) => {
      const { clock, own } = clockAmong(-10)
      clock.nowMs()
      Object.assign(own, { wallMs: 9000, isCurrent })
      expect([clock.nowMs(), clock.isOwnWrong]).toEqual([0, isCurrent])
    },
  )

  test("with one peer, only treats a time as in the future if it's over a minute ahead of both clocks", () => {
    expect([69_000, 69_001].map((ms) => clockAmong(9000).clock.isInFuture(ms))).toEqual([false, true])
  })
})

describe('a single node with a job scheduled every minute', () => {
  const finding = (
    fields: Fields,
    options?: ScheduleOptions,
    work: JobWork = () => undefined,
    cluster = new SimulatedCluster(),
  ) => {
    const gossip = cluster.start('a')
    const reports: string[] = []
    gossip.diagnostics$.subscribe(({ kind }) => reports.push(kind))
    const jobs = createJobs(gossip)
    const starts: string[] = []
    const logged = (run: JobRun): unknown => {
      starts.push(`run ${(Number(run.scheduledAt) - at(0)) / 1000} attempt ${run.attempt}`)
      return work(run)
    }
    const touch = jest.spyOn(Records.prototype, 'touch')
    const job = jobs.schedule('report', '* * * * *', logged, options)
    const records = touch.mock.contexts[0] as Records
    touch.mockRestore()
    const write = (changed: Fields, expiresAt = Infinity) => records.write(key, record(changed), expiresAt)
    write(fields)
    return { cluster, gossip, jobs, job, records, write, starts, reports }
  }
  const completed = { state: 'completed' } as const
  const pending = { state: 'pending' } as const
  const due = { ...completed, atMs: at(-60), nextMs: at(0) }
  const fail = () => throwError(() => new Error('no printer'))

  test.each<[string, Fields, ScheduleOptions, string[], string[]]>([
    [
      'starts a due run with its attempt count reset',
      { ...due, attempt: 6, interruptions: 5 },
      {},
      ['run 0 attempt 1'],
      [],
    ],
    ['starts the next run after a failed one', { ...due, state: 'failed' }, {}, ['run 0 attempt 1'], []],
    ['leaves a run to nodes that have the required role', { ...due, role: 'worker' }, { role: 'worker' }, [], []],
    ["doesn't catch up on a new cron expression's past runs", { ...due, atMs: at(-600), nextMs: at(9) }, {}, [], []],
    [
      'skips and reports old runs',
      { ...due, atMs: at(-180), nextMs: at(-120) },
      { catchUpMs: 30_000 },
      ['run -60 attempt 1', 'run 0 attempt 1'],
      ['job-skipped', 'job-late'],
    ],
    [
      'never skips a pending run',
      { ...pending, atMs: at(-60), attempt: 0, nextMs: at(0) },
      { catchUpMs: 0 },
      ['run -60 attempt 1', 'run 0 attempt 1'],
      ['job-late'],
    ],
    [
      'makes the last attempt that maxAttempts allows',
      pending,
      { maxAttempts: 2 },
      ['run 0 attempt 2'],
      ['job-repeated'],
    ],
    ['fails a run that has reached maxAttempts', pending, { maxAttempts: 1 }, [], ['job-failed']],
    [
      'repeats a run after four crashes',
      { ...pending, attempt: 8, interruptions: 4 },
      {},
      ['run 0 attempt 9'],
      ['job-repeated'],
    ],
    ['counts its own restart as the fifth crash', { node: 'a:7000', interruptions: 4 }, {}, [], ['job-failed']],
    ['waits for an unresponsive claimer', { state: 'claimed' }, {}, [], ['job-late']],
    ['fails a run whose runner is unresponsive for timeoutMs', {}, { timeoutMs: 500 }, [], ['job-late', 'job-failed']],
    ["doesn't monitor a run that requires a role it lacks", { role: 'worker' }, { role: 'worker' }, [], []],
    ['resets a record that is dated in the future', { atMs: at(600) }, {}, [], ['clock-skew']],
  ])('%s', (_, fields, options, starts, reports) => {
    const node = finding(fields, options)
    node.cluster.advanceBy(2000)
    expect(node).toMatchObject({ starts, reports })
  })

  test.each([
    [0, 60_000],
    [1, 120_000],
  ])('waits for an unresponsive runner and reports it once (crashes: %i, wait: %i ms)', (interruptions, graceMs) => {
    const { cluster, records, write, starts, reports } = finding({ interruptions, state: 'claimed' }, {}, () => NEVER)
    cluster.advanceBy(100)
    write({ interruptions })
    cluster.advanceBy(graceMs - 100)
    expect([starts, reports]).toEqual([[], ['job-late']])
    cluster.advanceBy(200)
    expect(records.get(key)).toMatchObject({ state: 'started', epoch: 1, round: 2, interruptions: interruptions + 1 })
  })

  test('waits at most a day for an unresponsive runner, even after many crashes', () => {
    const { cluster, gossip, write } = finding({ interruptions: 20, state: 'claimed' }, { maxAttempts: 50 })
    const warnings: string[] = []
    gossip.diagnostics$.subscribe(({ message }) => warnings.push(message))
    write({ interruptions: 20 })
    cluster.advanceBy(100)
    expect(warnings).toEqual([expect.stringContaining('waiting up to 86400 s')])
  })

  test('takes over from an unresponsive runner once the one-day limit is up [slow]', () => {
    // Infrequent gossip rounds save CPU, and a node without peers doesn't need them.
    const tuning = { roundIntervalMs: 3_600_000, heartbeatIntervalMs: 3_600_000 }
    const cluster = new SimulatedCluster({ options: { tuning } })
    const { starts, reports } = finding({ interruptions: 20 }, { maxAttempts: 50 }, () => NEVER, cluster)
    cluster.advanceBy(86_399_000)
    expect([starts, reports]).toEqual([[], ['job-late']])
    cluster.advanceBy(2000)
    expect(starts).toEqual(['run 0 attempt 2'])
  })

  test('aborts its attempt and reports the conflict when a competing claim wins', () => {
    const { cluster, jobs, records, write, reports } = finding(due, {}, () => NEVER)
    const events: string[] = []
    jobs.runs$.subscribe(({ kind }) => events.push(kind))
    cluster.advanceBy(100)
    write({})
    expect([events, reports, records.get(key)]).toEqual([['started', 'aborted'], ['job-repeated'], record({})])
  })

  test('reports an attempt that delays the next run, and waits for it before leaving', () => {
    const { cluster, gossip, starts, reports } = finding({ ...pending, atMs: at(-60), failures: 1 }, {}, () => NEVER)
    cluster.advanceBy(59_000)
    expect(reports).toEqual([])
    void gossip.leave()
    cluster.advanceBy(2000)
    expect([starts.length, reports, gossip.status]).toEqual([1, ['job-late'], 'draining'])
  })

  test("doesn't count an attempt aborted by close() as a crash", () => {
    const { cluster, jobs, records } = finding(due, {}, () => NEVER)
    cluster.advanceBy(100)
    void jobs.close()
    expect(records.get(key)).toMatchObject({ state: 'pending', attempt: 1, interruptions: 0 })
  })

  test("doesn't start a rescheduled job while its previous attempt is still running", () => {
    const { cluster, jobs, job } = finding(due, {}, () => NEVER)
    const work = jest.fn()
    cluster.advanceBy(100)
    job.unsubscribe()
    jobs.schedule('report', '* * * * * *', work)
    cluster.advanceBy(2000)
    expect(work).not.toHaveBeenCalled()
  })

  test('reports job-skipped once if a node with a different cron expression has skipped its runs', () => {
    const { records, reports } = finding({ gap: { fromMs: at(0), untilMs: at(61) } })
    records.touch(key)
    expect(reports).toEqual(['job-skipped'])
    expect(finding({ gap: { fromMs: at(-600), untilMs: at(60) } }).reports).toEqual([])
  })

  test.each([
    ['the last valid record', at(-120), '2025-12-31T23:59:00.000Z'],
    ["the job was registered, if the node's clock was wrong", at(3600), '2026-01-01T00:01:00.000Z'],
  ])('reports job-skipped after a record is reset, for the period since %s', (_, atMs, from) => {
    const role = 'worker'
    const { cluster, gossip, write } = finding({ ...completed, role, atMs, nextMs: atMs + 60_000 }, { role })
    const messages: string[] = []
    gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'job-skipped' && messages.push(message))
    const skewMs = Math.max(0, atMs - at(0))
    cluster.time('a').step(skewMs)
    cluster.advanceBy(61_000)
    cluster.time('a').step(-skewMs)
    write({ ...completed, role, atMs: at(3660) })
    cluster.advanceBy(100)
    expect(messages).toEqual([expect.stringContaining(`from ${from} to just before 2026-01-01T00:01:01`)])
  })

  test('restores a valid record that was reset by a node with a slow clock', () => {
    const { records, write } = finding(completed)
    write({ epoch: 2, atMs: at(-600) })
    expect(records.get(key)).toEqual(record({ ...completed, epoch: 3 }))
  })

  test('starts over after its record expires, and reports the missed runs', () => {
    const old = { ...completed, atMs: at(-120), nextMs: at(-60) }
    const { cluster, records, write, starts, reports } = finding(old)
    write(old, at(0))
    expect(records.get(key)).toBeUndefined()
    cluster.advanceBy(100)
    expect([records.get(key), starts, reports]).toMatchObject([{ epoch: 2, round: 0 }, [], ['job-skipped']])
  })

  test("keeps a record for a week after it's due, or for keepMs after it completes", () => {
    const { records } = finding({})
    const expiries = [{}, { nextMs: at(60) }, { retryAtMs: at(9) }, completed].map((one) =>
      records.expiryOf(record(one), 1000),
    )
    expect(expiries).toEqual([at(0) + weekMs, at(60) + weekMs, at(9) + weekMs, at(1)])
  })

  test.each<[ScheduleOptions, JobWork, number]>([
    [{}, fail, 1],
    [{ retry: { maxRetries: 6, firstDelayMs: 10 } }, fail, 7],
    [{ retry: { firstDelayMs: 10 }, maxAttempts: 2 }, fail, 2],
    [{ retry: { maxRetries: 1 }, timeoutMs: 10 }, () => NEVER, 2],
  ])('retries failing work up to the limit and reports each failure (options: %j)', (options, work, attempts) => {
    const { cluster, records, reports } = finding(due, options, work)
    cluster.advanceBy(2000)
    expect(records.get(key)).toMatchObject({ state: 'failed', attempt: attempts })
    expect(reports).toEqual(Array(attempts).fill('job-failed'))
  })

  test('backs off before a retry, and exposes the retry time as nextRunAt', () => {
    const { cluster, jobs, starts } = finding({ ...pending, attempt: 2, failures: 2 }, { retry: {} }, fail)
    let status: JobStatus | undefined
    jobs.statuses$.subscribe((next) => {
      status = next
    })
    cluster.advanceBy(2000)
    expect(status?.lastRun).toMatchObject({ attempt: 3, state: 'failed', error: 'Error: no printer' })
    cluster.scheduler.advanceTo(Number(status?.nextRunAt) - at(0) + 10)
    expect(starts).toEqual(['run 0 attempt 3', 'run 0 attempt 4'])
    expect(cluster.scheduler.now()).toBeLessThan(4100)
  })
})

describe('with two nodes,', () => {
  const startTwo = (latencyMs = 1) => {
    const fleet = new JobFleet(() => undefined, { link: { latencyMs } })
    const a = fleet.start('a')
    const b = fleet.start('b')
    fleet.cluster.advanceBy(1500)
    return { fleet, a, b }
  }
  const atSecond2 = '2 * * * * *'

  test('the owner of "schedule:NAME" can claim a run immediately, and the other node after 500 ms', () => {
    const { fleet, a } = startTwo()
    const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
    for (const name of names) a.jobs.schedule(name, atSecond2, a.work())
    fleet.cluster.advanceBy(1500)
    const starts = fleet.calls.map(({ job, startMs }) => [job, 100 * Math.floor(startMs / 100)]).sort()
    expect(starts).toEqual(
      names.map((name) => [name, a.gossip.owner(`schedule:${name}`) === a.gossip.name ? 2000 : 2500]),
    )
  })

  test('only one attempt starts if their claims cross', () => {
    const { fleet, a, b } = startTwo()
    for (const { jobs, work } of [a, b]) jobs.schedule('report', atSecond2, work())
    fleet.cluster.advanceBy(400)
    fleet.cluster.network.setLink('a', 'b', { latencyMs: 600 })
    fleet.cluster.network.setLink('b', 'a', { latencyMs: 600 })
    fleet.cluster.advanceBy(3000)
    expect(fleet.seconds).toEqual([2])
  })

  test('no attempt is used up if the claimer starts draining before the work starts', () => {
    const { fleet, a, b } = startTwo(40)
    for (const { jobs, work } of [a, b]) jobs.schedule('report', atSecond2, work())
    fleet.cluster.advanceBy(520)
    const [first, second] = a.gossip.owner(key) === a.gossip.name ? [a, b] : [b, a]
    void first.gossip.drain()
    expect(fleet.untilNextCall()).toMatchObject({ node: second.name, attempt: 1 })
  })

  test.each(['crash', 'leave', 'restart'])('a run is repeated within seconds of losing its runner (%s)', (fault) => {
    const { fleet, a, b } = startTwo()
    for (const { jobs, work } of [a, b]) jobs.schedule('report', atSecond2, work(60_000))
    const { node } = fleet.untilNextCall()
    fleet.cluster.advanceBy(1000)
    if (fault === 'leave') void fleet.cluster.gossip(node).leave({ timeoutMs: 10 })
    else fleet.cluster.crash(node)
    if (fault === 'restart') fleet.start(node)
    expect(fleet.untilNextCall().startMs).toBeLessThan(6000)
    expect(kindsOf(fleet.diagnostics)).toEqual(['job-repeated'])
  })

  test("a node that resumes from a pause doesn't claim a run based on a stale record", () => {
    const { fleet, a, b } = startTwo(40)
    for (const { jobs, work } of [a, b]) jobs.schedule('report', '2,3 * * * * *', work(), { catchUpMs: 0 })
    fleet.cluster.advanceBy(510)
    const second = a.gossip.owner(key) === a.gossip.name ? 'b' : 'a'
    fleet.cluster.network.partition([second])
    fleet.cluster.pause(second)
    fleet.cluster.advanceBy(4000)
    fleet.cluster.resume(second)
    fleet.cluster.network.heal()
    fleet.cluster.advanceBy(4000)
    expect([fleet.seconds, fleet.messagesOf('job-skipped')]).toEqual([[2, 3], []])
  })

  test("a node that resumes from a pause doesn't take over from a runner that has since recovered", () => {
    const { fleet, a, b } = startTwo(40)
    const { cluster } = fleet
    for (const { jobs, work } of [a, b]) jobs.schedule('report', '2 0 * * * *', work(1000))
    const runner = fleet.untilNextCall().node
    const watcher = runner === 'a' ? 'b' : 'a'
    cluster.pause(runner)
    cluster.runUntil(() => fleet.diagnostics.length > 0, 20_000, 100)
    cluster.pause(watcher)
    cluster.advanceBy(60_000)
    cluster.resume(runner)
    cluster.resume(watcher)
    cluster.advanceBy(2000)
    expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
  })

  test("ready() and once() don't resolve after a pause until the node has caught up", async () => {
    const { fleet, a, b } = startTwo(40)
    await fleet.cluster.settle(a.jobs.once('known', a.work()))
    fleet.cluster.pause('a')
    await fleet.cluster.settle(b.jobs.once('missed', b.work()))
    fleet.cluster.resume('a')
    const resumedMs = fleet.nowMs
    const answers = [a.jobs.ready(), a.jobs.once('known', a.work()), a.jobs.once('missed', a.work())]
    const waitsMs = await fleet.cluster.settle(
      Promise.all(answers.map((one) => one.then(() => fleet.nowMs - resumedMs))),
    )
    expect(Math.min(...waitsMs)).toBeGreaterThanOrEqual(80)
    expect(fleet.calls).toHaveLength(2)
  })
})
