// Tests how jobs behave after hours or days of uptime. Idle time is skipped to save CPU.
import type { JobStatus } from 'grapevine-rx/jobs'
import { memoryStore } from 'grapevine-rx/testing'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { recordsName, type RunRecord } from '../../../src/features/jobs/record.js'
import { SimulatedDatabase } from '../storage/simulated-database.js'
import { JobFleet, kindsOf, type Member, range } from './fleet.js'

const hourMs = 3_600_000
const dayMs = 24 * hourMs

const listedJobs = ({ jobs }: Member): string[] => {
  const statuses: JobStatus[] = []
  jobs.statuses$.subscribe((status) => statuses.push(status)).unsubscribe()
  return statuses.map(({ name }) => name)
}

/**
 * Twelve job names that hash to the same map bucket. A bucket only keeps its ten newest expired entries, so the first
 * name's record gets purged.
 */
const names = range(1, 20_000)
  .map((user) => `sync-${user}`)
  .filter((name) => bucketOf(`once:${name}`) === 0)
  .slice(0, 12)

describe.each([
  ['without a store', undefined],
  ['with a store', memoryStore],
])('%s', (_, createStore) => {
  test('a once job runs again after its record has expired and been purged', async () => {
    const fleet = new JobFleet(() => undefined)
    const store = createStore?.()
    fleet.storeFor = store && (() => store)
    const { jobs, work } = fleet.start('a')
    const sync = (name: string) => fleet.cluster.settle(jobs.once(name, work(10), { keepMs: 1000 }), 10_000)
    for (const name of names) await sync(name)
    fleet.cluster.time('a').step(2 * hourMs)
    fleet.cluster.advanceBy(10_000)
    await sync(names[0]!)
    expect([names.length, fleet.calls.map(({ job }) => job), fleet.diagnostics]).toEqual([12, [...names, names[0]], []])
  })

  test('a once job reports the 128 MiB record limit, and runs after old records expire [slow]', async () => {
    const fleet = new JobFleet(() => undefined)
    const store = createStore?.()
    fleet.storeFor = store && (() => store)
    const { jobs, work } = fleet.start('a')
    const write = jest.spyOn(MapReplica.prototype, 'write')
    await fleet.cluster.settle(jobs.once('first', work(10), { keepMs: 60_000 }), 10_000)
    const replica = write.mock.contexts[0] as MapReplica
    const [, record, expiresAt] = write.mock.lastCall!
    write.mockRestore()
    // A few padded records stand in for half a million real ones.
    for (const bytes of [1_000_000, 10_000, 0]) {
      const padded = { ...(record as object), error: 'x'.repeat(bytes) }
      const fill = () => range(1, 200).forEach((i) => replica.write(`once:${bytes}-${i}`, padded, expiresAt))
      expect(fill).toThrow('the map is full')
    }
    const last = jobs.once('last'.repeat(40), work(10))
    await fleet.cluster.advanceByAsync(3000)
    expect([fleet.calls.length, fleet.messagesOf('job-failed')]).toEqual([
      1,
      [expect.stringMatching(/job records have reached their 128 MiB limit; .* set "keepMs"/)],
    ])
    fleet.cluster.time('a').step(1.1 * hourMs)
    await fleet.cluster.settle(last, 60_000)
    expect(fleet.calls).toHaveLength(2)
  })
})

test('a once job runs again even if a peer with a slow clock still has its expired record [slow]', async () => {
  const fleet = new JobFleet(() => undefined, { link: { latencyMs: 5 } })
  const { jobs, work } = fleet.start('a')
  fleet.start('b')
  fleet.start('slow', { clockOffsetMs: -hourMs / 2 })
  fleet.cluster.advanceBy(5000)
  const sync = (name: string) => fleet.cluster.settle(jobs.once(name, work(10), { keepMs: 1000 }), 10_000)
  for (const name of names) await sync(name)
  for (const host of fleet.cluster.names) fleet.cluster.time(host).step(1.1 * hourMs)
  fleet.cluster.advanceBy(30_000)
  await sync(names[0]!)
  expect(fleet.calls.map(({ job }) => job)).toEqual([...names, names[0]])
})

test('an attempt that runs for over a week keeps its record and is reported daily', () => {
  const fleet = new JobFleet(() => undefined)
  const a = fleet.start('a')
  const skipDay = (): void => {
    fleet.cluster.pause('a')
    fleet.cluster.advanceBy(dayMs)
    fleet.cluster.resume('a')
    fleet.cluster.advanceBy(5000)
  }
  void a.jobs.once('import', a.work(8.5 * dayMs))
  fleet.untilNextCall()
  range(1, 8).forEach(skipDay)
  expect([listedJobs(a), kindsOf(fleet.diagnostics)]).toEqual([['import'], Array(8).fill('job-late')])
  skipDay()
  expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
})

test('a node waits until timeoutMs for an unresponsive runner, even after gossip forgets the runner [slow]', () => {
  const main = ({ jobs, work }: Member) => jobs.schedule('report', '5 0 * * * *', work(hourMs), { timeoutMs: 60_000 })
  const fleet = new JobFleet(main, { options: { tuning: { failedGraceMs: 20_000 } } })
  fleet.startAll(['a', 'b'], 0)
  const { node } = fleet.untilNextCall()
  const other = fleet.on(node === 'a' ? 'b' : 'a')
  fleet.cluster.advanceBy(1000)
  fleet.cluster.pause(node)
  fleet.cluster.advanceBy(55_000)
  expect([other.gossip.peers.size, kindsOf(fleet.diagnostics)]).toEqual([0, ['job-late']])
  fleet.cluster.advanceBy(20_000)
  expect([fleet.calls.length, kindsOf(fleet.diagnostics)]).toEqual([1, ['job-late', 'job-failed']])
})

test('a new process waits 16 minutes before taking over the lease of a run interrupted 20 times [slow]', () => {
  const fleet = new JobFleet(({ jobs, work }) => jobs.once('import', work(dayMs), { maxAttempts: 50 }).catch(String))
  const database = new SimulatedDatabase(fleet.cluster.scheduler)
  fleet.storeFor = (host) => database.storeFor(host, () => fleet.cluster.time(host))
  fleet.start('a')
  fleet.crash(fleet.untilNextCall().node)
  const running = JSON.parse(database.rowOf(recordsName, 'once:import')!.state!) as RunRecord
  database.edit(recordsName, 'once:import', { state: JSON.stringify({ ...running, interruptions: 20 }) })
  fleet.start('b')
  fleet.cluster.advanceBy(955_000)
  expect([fleet.calls.length, fleet.messagesOf('job-late')]).toEqual([1, [expect.stringContaining('for 960 s')]])
  fleet.cluster.advanceBy(10_000)
  expect(fleet.calls).toHaveLength(2)
})
