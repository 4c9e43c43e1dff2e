// Tests jobs with a store. Most processes here never meet, as if permanently partitioned, so only the database can
// coordinate them.
import { ConfigError } from 'grapevine-rx'
import { createJobs, JobError, type ScheduleOptions } from 'grapevine-rx/jobs'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { recordsName, type RunRecord } from '../../../src/features/jobs/record.js'
import { suspend } from '../../support/stopped-machine.js'
import { type Fate, refusingEveryTenthCall, SimulatedDatabase } from '../storage/simulated-database.js'
import { JobFleet, kindsOf, type Member, overlapping, range } from './fleet.js'

const alone = { seeds: [] }
const nothing = (): void => undefined

const withDatabase = (main: (member: Member) => unknown = nothing) => {
  const fleet = new JobFleet(main)
  const { cluster } = fleet
  const database = new SimulatedDatabase(cluster.scheduler)
  const storeFor = (host: string) => {
    const time = cluster.time(host)
    return database.storeFor(host, () => time)
  }
  fleet.storeFor = storeFor
  const stored = (key = 'schedule:report') => JSON.parse(database.rowOf(recordsName, key)?.state ?? '{}') as RunRecord
  /** Applies `fate` to the next save of a record in the given state, and calls `action` at that moment. */
  const onSave = (state: RunRecord['state'], fate: Fate, action = nothing): void => {
    database.fateOf = ({ writes }) => {
      if (writes[0]?.state?.includes(`"${state}"`) !== true) return undefined
      database.fateOf = () => undefined
      action()
      return fate
    }
  }
  /** Advances time while the database refuses calls from every process, or just from `only`. */
  const outage = (ms: number, only?: string): void => {
    database.fateOf = ({ host }) => ((only ?? host) === host ? 'refused' : undefined)
    cluster.advanceBy(ms)
    database.fateOf = () => undefined
  }
  return { fleet, cluster, database, storeFor, stored, onSave, outage }
}

/** Starts isolated processes, and advances to one second before their run is due at 2 s. */
const beforeRun = (hosts: string, durationMs: number, options?: ScheduleOptions) => {
  const parts = withDatabase(({ jobs, work }) => jobs.schedule('report', '2 0 * * * *', work(durationMs), options))
  for (const host of hosts) parts.fleet.start(host, alone)
  parts.cluster.advanceBy(1000)
  return parts
}

describe("a constraint violation on a job's row", () => {
  test.each(['started', 'completed'] as const)(
    'makes once() reject with that error when saving the %s state',
    async (state) => {
      const { cluster, storeFor, onSave } = withDatabase()
      const jobs = createJobs(cluster.start('a'), { store: storeFor('a') })
      onSave(state, 'violates a constraint')
      await expect(cluster.settle(jobs.once('migrate', nothing), 3000)).rejects.toThrow('violates a constraint')
    },
  )

  test('is reported as job-failed for a scheduled job, which runs once the problem is fixed', () => {
    const { fleet, cluster, onSave } = beforeRun('a', 0)
    onSave('started', 'violates a constraint')
    cluster.advanceBy(8000)
    expect(fleet.messagesOf('job-failed')).toEqual([expect.stringContaining('violates a constraint')])
    expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
  })
})

describe('with a store,', () => {
  test('one node wins a run in a partition, holds it while renewing, and the store is idle afterwards', () => {
    const { fleet, cluster, database } = beforeRun('ab', 45_000)
    cluster.advanceBy(55_000)
    database.fateOf = jest.fn()
    cluster.advanceBy(3000)
    expect([kindsOf(fleet.events), fleet.diagnostics]).toEqual([['started', 'completed'], []])
    expect(database.fateOf).not.toHaveBeenCalled()
  })

  describe.each(['started', 'completed'] as const)('if saving the %s state fails,', (state) => {
    test.each(['reply lost', 'resent', 'not durable'] as const)(
      'the run still has exactly one attempt, which survives a failover (fault: %s)',
      (fate) => {
        const { fleet, cluster, database, stored, onSave } = beforeRun('a', 0, { maxAttempts: 1 })
        onSave(state, fate)
        cluster.advanceBy(2000)
        database.failOver()
        expect([fleet.seconds, stored().state]).toEqual([[2], 'completed'])
      },
    )
  })

  test('only one node wins a run even if two clusters share the store', () => {
    const { fleet, cluster, storeFor } = beforeRun('a', 500)
    fleet.storeFor = (host) => ({ ...storeFor(host), shareWith: 'simulation' })
    const guest = fleet.start('b', { ...alone, options: { cluster: 'batch' } })
    cluster.advanceBy(5000)
    expect([fleet.seconds, guest.gossip.status, fleet.diagnostics]).toEqual([[2], 'ready', []])
  })

  test('a timed-out claim has no effect if it reaches the database after its retry', () => {
    const { fleet, cluster, stored, onSave } = beforeRun('a', 0)
    onSave('started', { requestMs: 7000, replyMs: 1 })
    cluster.advanceBy(9000)
    expect([fleet.seconds, stored().state]).toEqual([[2], 'completed'])
  })

  test.each(['a', 'b', 'c'])("a peer takes the run if only node %s can't reach the database", (host) => {
    const { fleet, cluster, outage } = withDatabase(({ jobs, work }) => jobs.schedule('report', '2 0 * * * *', work()))
    fleet.startThree()
    cluster.advanceBy(1000)
    outage(10_000, host)
    expect(fleet.calls.map(({ node }) => node === host)).toEqual([false])
  })

  test.each(['refused', 'hangs', 'violates a constraint'] as const)(
    "a job whose saves all fail doesn't delay other jobs (fault: %s)",
    async (fate) => {
      const { fleet, cluster, database } = withDatabase()
      database.fateOf = ({ method, ids }) => (method === 'save' && ids.includes('once:stuck') ? fate : undefined)
      const { jobs, work } = fleet.start('a')
      await cluster.settle(jobs.ready())
      jobs.once('stuck', work()).catch(nothing)
      await cluster.settle(Promise.all(range(1, 12).map((i) => jobs.once(`other-${i}`, work()))), 1000)
      expect(fleet.calls).toHaveLength(12)
    },
  )

  test("a node doesn't start the work if a peer takes over while the node is paused in the middle of its claim", () => {
    const { fleet, cluster, onSave } = beforeRun('a', 0)
    onSave('started', { requestMs: 1, replyMs: 10 }, () => cluster.pause('a'))
    cluster.advanceBy(2000)
    fleet.start('b', alone)
    fleet.untilNextCall()
    cluster.resume('a')
    cluster.advanceBy(1000)
    expect(fleet.calls).toMatchObject([{ node: 'b', attempt: 2 }])
  })

  test("a node doesn't start the work if a peer takes over while the node is suspended in the middle of its claim", () => {
    const { fleet, cluster, onSave } = beforeRun('a', 0)
    let resume = nothing
    onSave('started', { requestMs: 1, replyMs: 10 }, () => {
      resume = suspend(cluster, 'a')
    })
    cluster.advanceBy(2000)
    fleet.start('b', alone)
    fleet.untilNextCall()
    resume()
    cluster.advanceBy(1000)
    expect(fleet.calls).toMatchObject([{ node: 'b', attempt: 2 }])
  })

  test("a node with a fast clock doesn't start a run early, even if its peers have only just joined", () => {
    const { fleet, cluster } = withDatabase()
    const { jobs, work } = fleet.start('a', { clockOffsetMs: 600_000 })
    jobs.schedule('report', '2 10 * * * *', work())
    cluster.advanceBy(1200)
    for (const host of 'bc') fleet.start(host)
    cluster.advanceBy(2000)
    expect(fleet.calls).toEqual([])
    expect(fleet.diagnostics.map(({ message }) => message)).toContainEqual(expect.stringContaining('10 min ahead'))
  })

  test("a node starts a run on time after all its peers' slow clocks have been corrected [slow]", () => {
    const { fleet, cluster } = withDatabase()
    for (const host of 'bcdefgh') fleet.start(host, { clockOffsetMs: -600_000 })
    const { jobs, work } = fleet.start('a')
    jobs.schedule('report', '40 0 * * * *', work())
    cluster.advanceBy(10_000)
    for (const host of 'bcdefgh') cluster.time(host).step(600_000)
    cluster.advanceBy(35_000)
    expect(fleet.seconds).toEqual([40])
  })

  test('a node reports an outage and waits it out, without using up an attempt', () => {
    const { fleet, outage } = beforeRun('a', 0, { maxAttempts: 1 })
    outage(12_000)
    expect([fleet.calls, kindsOf(fleet.diagnostics)]).toEqual([[], ['store-failed', 'job-late']])
    expect(fleet.untilNextCall().attempt).toBe(1)
  })
})

describe("a run's lease", () => {
  test('lapses 20 s after its last renewal, which aborts the work, and a peer takes over within 45 s', () => {
    const { fleet, cluster, outage, stored } = beforeRun('ab', 600_000)
    const first = fleet.untilNextCall()
    cluster.advanceBy(5100)
    outage(45_000, first.node)
    expect(first.endMs - first.startMs).toBeCloseTo(25_000, -2)
    expect(fleet.calls[1]!.startMs - first.endMs).toBeGreaterThan(10_000)
    cluster.advanceBy(4000)
    expect(stored()).toMatchObject({ state: 'started', attempt: 2, interruptions: 1 })
  })

  test("isn't taken over while no process can reach the database, so the runner can still record the outcome", () => {
    const { fleet, cluster, outage, stored } = beforeRun('ab', 9000)
    cluster.advanceBy(9500)
    outage(40_000)
    cluster.advanceBy(6000)
    expect([fleet.seconds, stored().state]).toEqual([[2], 'completed'])
  })

  test("doesn't age while the database is rejecting writes", () => {
    const { fleet, cluster, database, outage, stored } = beforeRun('ab', 9000)
    const { node } = fleet.untilNextCall()
    cluster.advanceBy(3000)
    database.fateOf = ({ method }) => (method === 'save' ? 'refused' : undefined)
    cluster.advanceBy(40_000)
    outage(10_000, node)
    cluster.advanceBy(4000)
    expect([fleet.seconds, stored().state]).toEqual([[2], 'completed'])
  })

  test.each([
    { watcher: 'a peer', options: { seeds: ['a'] } },
    { watcher: 'a separate process', options: alone },
  ])("stays with a runner whose store calls take 3 s, even while $watcher records the lease's age", ({ options }) => {
    const { fleet, cluster, database } = beforeRun('a', 40_000)
    fleet.untilNextCall()
    fleet.start('b', options)
    database.fateOf = ({ host }) => (host === 'a' ? { requestMs: 3000, replyMs: 1 } : undefined)
    cluster.advanceBy(41_000)
    expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
  })

  test('is taken over and the job completes, even if processes only live 12 s and every tenth store call fails', () => {
    const { fleet, cluster, database } = withDatabase(({ jobs, work }) =>
      jobs.once('migration', work(5000)).catch(nothing),
    )
    fleet.start('killed')
    fleet.crash(fleet.untilNextCall().node)
    database.fateOf = refusingEveryTenthCall()
    for (const host of 'abcde') {
      fleet.start(host)
      cluster.advanceBy(12_000)
      fleet.crash(host)
    }
    expect(fleet.calls[1]?.startMs).toBeGreaterThan(30_000)
    expect(kindsOf(fleet.events)).toContain('completed')
  })

  test("lapses in an outage and aborts even a once job's fifth attempt, since a later process may rerun it [slow]", () => {
    const { fleet, outage } = withDatabase(({ jobs, work }) => jobs.once('migration', work(600_000)).catch(nothing))
    for (const host of 'abcde') fleet.start(host, alone)
    for (let i = 0; i < 4; i++) fleet.crash(fleet.untilNextCall().node)
    const fifth = fleet.untilNextCall()
    outage(30_000)
    expect(fifth.endMs - fifth.startMs).toBeCloseTo(20_000, -2)
  })

  test('is lost at the next renewal if the row holds a newer record', () => {
    const { fleet, cluster, database, stored } = beforeRun('a', 600_000)
    fleet.untilNextCall()
    database.edit(recordsName, 'schedule:report', { state: JSON.stringify({ ...stored(), state: 'failed' }) })
    cluster.advanceBy(5100)
    expect([kindsOf(fleet.events), stored().state]).toEqual([['started', 'aborted'], 'failed'])
  })

  test.each(['leave', 'close'])("isn't taken over after %s() when maxAttempts is 1", (fault) => {
    const { fleet, cluster, stored } = beforeRun('a', 600_000, { maxAttempts: 1 })
    fleet.untilNextCall()
    if (fault === 'leave') void cluster.gossip('a').leave({ timeoutMs: 10 })
    if (fault === 'close') void fleet.on('a').jobs.close()
    fleet.start('b', alone)
    cluster.runUntil(() => stored().state === 'failed', 45_000, 500)
    expect([fleet.seconds, stored().state]).toEqual([[2], 'failed'])
    expect(stored().interruptions).toBe(fault === 'close' ? 0 : 1)
  })

  test('is released before leave() times out, so the next attempt starts promptly', () => {
    const { fleet, cluster, stored } = withDatabase(({ jobs, work }) =>
      jobs.schedule('report', '2 0 * * * *', work(600_000)),
    )
    fleet.startAll('ab', 0)
    const first = fleet.untilNextCall()
    const kinds: string[] = []
    cluster.gossip(first.node).diagnostics$.subscribe(({ kind }) => kinds.push(kind))
    void cluster.gossip(first.node).leave({ timeoutMs: 2000 })
    expect(fleet.untilNextCall().startMs - first.startMs).toBeLessThan(3000)
    expect(first.endMs - first.startMs).toBeGreaterThanOrEqual(1800)
    expect([stored().interruptions, overlapping(fleet.calls)]).toEqual([0, []])
    expect(kinds).toEqual(['leave-timeout'])
  })

  test("doesn't block close() during an outage", async () => {
    const { fleet, cluster, database } = beforeRun('a', 600_000)
    fleet.untilNextCall()
    database.fateOf = () => 'refused'
    await cluster.settle(fleet.on('a').jobs.close())
    expect(fleet.nowMs).toBeLessThan(3000)
  })

  test("is taken over within 45 s of losing the runner's machine, without polling while it's being renewed [slow]", () => {
    const { fleet, cluster, database } = withDatabase(({ jobs, work }) =>
      jobs.schedule('report', '2 0 * * * *', work(600_000)),
    )
    const { node } = fleet.startThree().untilNextCall()
    const callers = new Set<string>()
    database.fateOf = ({ host }) => void callers.add(host)
    cluster.advanceBy(20_100)
    expect([...callers]).toEqual([node])
    cluster.network.partition([node])
    fleet.crash(node)
    expect(fleet.untilNextCall().startMs - fleet.calls[0]!.endMs).toBeLessThan(45_000)
  })
})

describe("an attempt that can't be repeated", () => {
  test('keeps running while no process can reach the database', () => {
    const { fleet, cluster, outage, stored } = beforeRun('a', 30_000, { maxAttempts: 1 })
    fleet.untilNextCall()
    outage(25_000)
    cluster.advanceBy(6000)
    expect([kindsOf(fleet.events), stored().state]).toEqual([['started', 'completed'], 'completed'])
  })

  test('overwrites an "interrupted" outcome if it succeeds, and once() resolves on the node that ran it', async () => {
    const { fleet, cluster, outage, stored } = withDatabase()
    const call = ({ jobs, work }: Member) => jobs.once('import', work(45_000), { maxAttempts: 1 }).catch(String)
    const ownResult = call(fleet.start('a'))
    fleet.untilNextCall()
    const otherResult = call(fleet.start('b', alone))
    outage(40_000, 'a')
    expect(await otherResult).toContain('was interrupted')
    expect(await cluster.settle(ownResult)).toBeUndefined()
    expect([fleet.calls.length, stored('once:import').state]).toEqual([1, 'completed'])
  })

  test.each([
    { claim: 'the next run', laterMs: 1000, events: ['started'] },
    { claim: 'the same run', laterMs: 0, events: ['started', 'aborted'] },
  ])('emits $events if another node claims $claim', ({ laterMs, events }) => {
    const { fleet, cluster, database, stored } = beforeRun('a', 600_000, { maxAttempts: 1 })
    fleet.untilNextCall()
    const claim = { ...stored(), processId: 1, round: 2, atMs: stored().atMs + laterMs }
    database.edit(recordsName, 'schedule:report', { state: JSON.stringify(claim) })
    cluster.advanceBy(5100)
    expect(kindsOf(fleet.events)).toEqual(events)
  })
})

test('jobs due together make at most four concurrent store calls, finishing claims before starting new ones', () => {
  const { fleet, cluster, database } = withDatabase(({ jobs, work }) => {
    for (const i of range(1, 12)) jobs.schedule(`tenant-${i}`, '2 0 * * * *', work(60_000))
  })
  const callsMs: number[] = []
  database.fateOf = () => {
    callsMs.push(fleet.nowMs)
    return { requestMs: 40, replyMs: 40 }
  }
  fleet.start('a')
  cluster.advanceBy(3000)
  const inFlightAt = (nowMs: number): number => callsMs.filter((ms) => ms <= nowMs && nowMs < ms + 80).length
  expect(Math.max(...callsMs.map(inFlightAt))).toBe(4)
  expect(fleet.calls).toHaveLength(12)
  expect(fleet.calls[0]!.startMs).toBeLessThan(2000 + 4 * 80)
})

describe('when every process stops,', () => {
  test("the last one doesn't report data loss, because the records are in the store", async () => {
    const { fleet, cluster } = withDatabase()
    const { gossip, jobs } = fleet.start('a')
    await cluster.settle(jobs.once('import', nothing))
    const onDiagnostic = jest.fn()
    gossip.diagnostics$.subscribe(onDiagnostic)
    await cluster.settle(gossip.leave())
    expect(onDiagnostic).not.toHaveBeenCalled()
  })

  test('the runs missed during the downtime are subject to catchUpMs', () => {
    const { fleet, cluster } = withDatabase(({ jobs, work }) =>
      jobs.schedule('report', '*/2 * * * * *', work(), { catchUpMs: 2000 }),
    )
    fleet.start('a')
    cluster.advanceBy(3000)
    fleet.crash('a')
    cluster.advanceBy(8000)
    fleet.start('b')
    cluster.advanceBy(500)
    expect([fleet.seconds, kindsOf(fleet.diagnostics)]).toEqual([[2, 8, 10], ['job-skipped']])
  })

  test('once() later repeats killed work, remembers completed and failed work, and honors keepMs', async () => {
    const { fleet, cluster } = withDatabase()
    const a = fleet.start('a')
    void Promise.allSettled([
      a.jobs.once('killed', a.work(60_000)),
      a.jobs.once('completed', a.work()),
      a.jobs.once('expired', a.work(), { keepMs: 1000 }),
      a.jobs.once('failed', () => Promise.reject(new Error('no\0 \ud800'))),
    ])
    await cluster.advanceByAsync(500)
    fleet.crash('a')
    cluster.advanceBy(8 * 86_400_000)
    const { jobs, work } = fleet.start('b')
    const results = Promise.allSettled([
      jobs.once('killed', work()),
      jobs.once('completed', work(), { role: 'absent' }),
      jobs.once('expired', work()),
      jobs.once('failed', work(), { maxAttempts: 1 }),
    ])
    cluster.advanceBy(45_000)
    const resolved = { status: 'fulfilled' }
    const reason = new JobError('job "failed" failed on a:7000: Error: no\uFFFD \uFFFD')
    expect(await cluster.settle(results)).toMatchObject([resolved, resolved, resolved, { reason }])
    expect(fleet.calls.slice(3)).toMatchObject([
      { job: 'expired', attempt: 1 },
      { job: 'killed', attempt: 2 },
    ])
  })

  test('once() doesn\'t resolve until a "completed" record that it finds in the store is durable', async () => {
    const { fleet, cluster, database, stored, onSave } = withDatabase()
    onSave('completed', 'not durable', () => cluster.pause('a'))
    void fleet.start('a').jobs.once('import', nothing)
    cluster.advanceBy(500)
    await cluster.settle(fleet.start('b', alone).jobs.once('import', nothing))
    database.failOver()
    expect(stored('once:import')).toMatchObject({ state: 'completed', node: 'a:7000' })
  })
})

describe('when a deploy adds a store,', () => {
  const withOldProcess = (main?: (member: Member) => unknown) => {
    const parts = withDatabase(main)
    parts.fleet.storeFor = undefined
    const old = parts.fleet.start('old')
    parts.fleet.storeFor = parts.storeFor
    return { ...parts, old }
  }

  test('the new process copies finished records to the store, and once() waits for its record to be copied', async () => {
    const { fleet, cluster, stored, old } = withOldProcess()
    void old.jobs.once('running', old.work(60_000))
    await cluster.settle(Promise.all(['called', 'unknown'].map((name) => old.jobs.once(name, old.work()))))
    const { jobs, work } = fleet.start('new')
    expect(await cluster.settle(jobs.once('called', work()).then(() => stored('once:called').state))).toBe('completed')
    cluster.advanceBy(100)
    expect([stored('once:unknown').state, stored('once:running'), fleet.calls.length]).toEqual(['completed', {}, 3])
  })

  test('the new process backs off if an old one claims the run during a slow save, but takes over after a crash', () => {
    const { fleet, cluster, old, onSave } = withOldProcess()
    const schedule = ({ jobs, work }: Member) => void jobs.schedule('report', '2 0 * * * *', work(60_000))
    schedule(fleet.start('new'))
    onSave('started', { requestMs: 1000, replyMs: 1 }, () => schedule(old))
    cluster.advanceBy(5000)
    expect(fleet.calls).toMatchObject([{ node: 'old', endMs: Infinity }])
    fleet.crash('old')
    cluster.advanceBy(4000)
    expect(fleet.calls[1]).toMatchObject({ node: 'new', attempt: 2 })
  })

  test('no run is skipped or repeated, even if every process is then killed [slow]', async () => {
    const { fleet, cluster, storeFor } = withDatabase(({ jobs, work }) =>
      jobs.schedule('report', '* * * * * *', work(300)),
    )
    fleet.storeFor = undefined
    fleet.startAll('abc', 3000)
    fleet.storeFor = storeFor
    await fleet.deploy('new', undefined, () => cluster.advanceByAsync(2000))
    cluster.scheduler.advanceTo(19_900)
    for (const host of cluster.names) fleet.crash(host)
    cluster.advanceBy(3000)
    fleet.startAll('xy', 8000)
    expect([fleet.seconds, overlapping(fleet.calls)]).toEqual([range(1, 30), []])
  })
})

test('a row written by a newer release is left untouched and reported as unknown-format', () => {
  const { fleet, cluster, database, stored } = beforeRun('a', 0)
  database.edit(recordsName, 'schedule:report', { state: '{"format":2}' })
  cluster.advanceBy(2000)
  expect([fleet.calls, stored(), kindsOf(fleet.diagnostics)]).toEqual([[], { format: 2 }, ['unknown-format']])
})

test.each([
  [{ state: '{"format":2}' }, 'uses version 2'],
  [{ state: '{"format":1,' }, 'is damaged'],
  [{ meta: '' }, 'does not match'],
])('once() rejects if its row has %j', async (change, problem) => {
  const { fleet, cluster, database } = withDatabase()
  await cluster.settle(fleet.start('a', alone).jobs.once('migrate', nothing))
  database.edit(recordsName, 'once:migrate', change)
  const { jobs, work } = fleet.start('b', alone)
  const error = await cluster.settle(jobs.once('migrate', work()).catch((cause: unknown) => cause))
  expect(error).toBeInstanceOf(JobError)
  expect(String(error)).toMatch(new RegExp(`the store's row .* id "once:migrate".* ${problem}`))
  expect(fleet.calls).toEqual([])
})

describe('a store is rejected', () => {
  test('when combined with the file option', () => {
    const gossip = new SimulatedCluster().prepare('a')
    expect(() => createJobs(gossip, { store: memoryStore(), file: 'jobs.json' })).toThrow('either "file" or "store"')
  })

  test("if it differs from the peers' store, even when an outage hides the mismatch at startup", () => {
    const { fleet, cluster } = withDatabase()
    const other = new SimulatedDatabase(cluster.scheduler)
    other.fateOf = () => 'refused'
    fleet.start('a')
    fleet.storeFor = (host) => other.storeFor(host, () => cluster.time(host))
    const { gossip, jobs, work } = fleet.start('b')
    cluster.advanceBy(6000)
    expect(gossip.status).toBe('ready')
    other.fateOf = () => undefined
    for (const name of 'uvwxyz') jobs.once(name, work()).catch(nothing)
    cluster.advanceBy(1100)
    expect([fleet.calls, gossip.status]).toEqual([[], 'draining'])
  })

  test.each(['belongs to cluster', 'uses a different store'])('with the error "%s"', async (message) => {
    const { fleet, cluster } = withDatabase()
    await cluster.settle(fleet.start('a').jobs.once('known', nothing))
    const isPeer = message === 'uses a different store'
    if (isPeer) fleet.storeFor = () => memoryStore()
    const { jobs, work } = fleet.start('b', isPeer ? {} : { ...alone, options: { cluster: 'staging' } })
    const results = [jobs.ready(), jobs.once('known', work()), jobs.once('new', work())]
    await cluster.settle(Promise.allSettled(results))
    for (const result of results) await expect(result).rejects.toThrow(message)
    expect(() => jobs.schedule('report', '* * * * *', work())).toThrow(ConfigError)
    expect(fleet.calls).toEqual([])
  })
})

test("if processes with different stores meet, they report store-mismatch and don't share job records [slow]", async () => {
  const fleet = new JobFleet(nothing)
  const { cluster } = fleet
  fleet.storeFor = () => memoryStore()
  const members = [fleet.start('a', alone), fleet.start('b', alone)]
  cluster.advanceBy(1000)
  cluster.start('bridge', { seeds: ['a', 'b'] })
  await fleet.until(() => fleet.messagesOf('store-mismatch').length === 2)
  for (const { jobs, work } of members) {
    await cluster.settle(jobs.once('import', work()))
    cluster.advanceBy(3000)
  }
  expect(fleet.calls).toMatchObject([{ node: 'a' }, { node: 'b' }])
})
