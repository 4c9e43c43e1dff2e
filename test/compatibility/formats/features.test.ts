import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { firstValueFrom } from 'rxjs'
import { ConfigError, type Diagnostic, type Json } from '../../../src/gossip/index.js'
import { createJobs, JobError } from '../../../src/features/jobs/index.js'
import { jobsFormat, recordsName, recordsPolicy } from '../../../src/features/jobs/record.js'
import { rankedByScore } from '../../../src/lib/pure/hash.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { createPresence } from '../../../src/features/presence/index.js'
import { presenceFormat } from '../../../src/features/presence/keys.js'
import { entriesOf } from '../../../src/features/shared-map/table/entries.js'
import { fileFormat, mapFormat } from '../../../src/features/shared-map/format.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { bucketOf, EntryTable } from '../../../src/features/shared-map/table/entry-table.js'
import type { StoreRow } from '../../../src/features/storage/index.js'
import { memoryStore, SimulatedCluster } from '../../../src/tools/testing/index.js'
import { goldenExamples } from './golden.js'

let cluster: SimulatedCluster
let reports: Diagnostic[]
beforeEach(() => {
  cluster = new SimulatedCluster()
  reports = []
})

const start = (name: string) => {
  const gossip = cluster.start(name)
  gossip.diagnostics$.subscribe((diagnostic) => diagnostic.kind === 'unknown-format' && reports.push(diagnostic))
  return gossip
}
const bothVersions = expect.stringMatching(/uses version 2 .* reads only version 1/) as string
const anyNumber = expect.any(Number) as number

describe('the shared map format', () => {
  const golden = goldenExamples(mapFormat)

  it('matches the golden buckets and root hash', () => {
    const store = new EntryTable()
    const entries = entriesOf(golden['entries'], 0) ?? []
    for (const entry of entries) store.put(entry)
    expect({ buckets: entries.map(({ key }) => bucketOf(key)), root: store.sums.hashesAfter(0).root }).toEqual(
      golden['hashes'],
    )
  })

  it('matches the golden replica registration, requests and responses', async () => {
    const gossip = start('a')
    const map = createSharedMap(gossip, 'flags')
    const peer = createMessages(start('b'), { namespace: 'map:flags' })
    await cluster.settle(map.ready())
    expect(gossip.namespace('shared-map:flags').get('replica')).toEqual({
      ...(golden['registration'] as object),
      id: anyNumber,
    })
    await cluster.settle(peer.request('a:7000', 'push', { entries: golden['entries'] }))
    const calls = golden['requests'] as unknown as { topic: string; request: Json; response: object }[]
    for (const { topic, request, response } of calls) {
      const answer = await cluster.settle(peer.request('a:7000', topic, request))
      expect(answer).toEqual({ ...response, id: anyNumber, wallMs: anyNumber })
    }
  })

  it('flags a replica that is still catching up in its `compare` response', async () => {
    const { request, response } = golden['comparison during a catch-up'] as { request: Json; response: object }
    const map = createSharedMap(start('a'), 'flags')
    const peer = createMessages(start('b'), { namespace: 'map:flags' })
    await cluster.settle(map.ready())
    await cluster.settle(peer.request('a:7000', 'compare', { root: 0, horizonMs: 0 }))
    cluster.pause('a')
    const answer = firstValueFrom(peer.request('a:7000', 'compare', request))
    cluster.advanceBy(3000)
    cluster.resume('a')
    expect(await cluster.settle(answer)).toEqual({ ...response, id: anyNumber, wallMs: anyNumber })
  })

  it("is checked on startup, so maps and jobs wait while a peer's replica uses a newer version", () => {
    const later = start('later')
    for (const name of ['flags', recordsName]) later.namespace(`shared-map:${name}`).set('replica', { format: 2 })
    const gossip = start('a')
    const map = createSharedMap(gossip, 'flags')
    const work = jest.fn()
    createJobs(gossip).schedule('report', '* * * * * *', work)
    cluster.advanceBy(10_000)
    expect([map.isReady, work.mock.calls]).toEqual([false, []])
    expect(reports).toMatchObject(Array(2).fill({ peer: 'later:7000', message: bothVersions }))
    cluster.leave('later')
    cluster.advanceBy(5000)
    expect([map.isReady, work.mock.calls.length > 0]).toEqual([true, true])
  })
})

describe("a shared map's file", () => {
  const text = (goldenExamples(fileFormat)['lines'] as Json[]).map((line) => `${JSON.stringify(line)}\n`).join('')
  let file: string
  beforeEach(() => {
    file = join(mkdtempSync(join(tmpdir(), 'map-')), 'flags.json')
  })
  afterEach(() => rmSync(join(file, '..'), { recursive: true }))

  it('is read and written in the golden format', async () => {
    writeFileSync(file, text)
    const replica = new MapReplica(start('a'), 'flags', { file })
    cluster.advanceBy(100)
    rmSync(file)
    const entry = replica.table.get('beta')!
    replica.table.put({ ...entry, stamp: entry.stamp + 1 })
    await replica.firstOf(replica.storage!.saveAll$())
    expect(readFileSync(file, 'utf8')).toBe(text.replace(String(entry.stamp), String(entry.stamp + 1)))
  })

  it('is rejected and left untouched if it has a newer format version', () => {
    const later = text.replace('"format":1', '"format":2')
    writeFileSync(file, later)
    const create = () => createSharedMap(cluster.prepare('a'), 'flags', { file })
    expect(create).toThrow(expect.objectContaining({ name: ConfigError.name, message: bothVersions }) as Error)
    expect(readFileSync(file, 'utf8')).toBe(later)
  })
})

describe('the jobs format', () => {
  const golden = goldenExamples(jobsFormat)
  const completed = golden['once:import'] as Record<string, Json>
  const withRecord = (key: string, record: Json, ttlMs = Infinity): MapReplica => {
    const replica = new MapReplica(start('other'), recordsName, {}, recordsPolicy)
    replica.write(key, record, replica.namespace.clock().wallMs + ttlMs)
    return replica
  }

  it('matches the golden record, for both reading and writing', async () => {
    const other = withRecord('once:known', completed)
    const jobs = createJobs(start('a'))
    const work = jest.fn()
    await cluster.settle(Promise.all([jobs.once('known', work), jobs.once('import', work)]))
    cluster.advanceBy(100)
    expect([work.mock.calls.length, other.table.get('once:import')?.value]).toEqual([
      1,
      { ...completed, processId: anyNumber },
    ])
  })

  it('matches the golden row when a record is saved to a store', async () => {
    const store = memoryStore()
    await cluster.settle(createJobs(start('a'), { store }).once('import', jest.fn()))
    const [row] = store.load(recordsName, ['once:import']) as [StoreRow]
    const { isStored, ...record } = JSON.parse(row.state!) as Record<string, Json>
    expect(record).toEqual({ ...completed, processId: anyNumber })
    expect({ type: recordsName, 'added to the record': { isStored }, meta: row.meta }).toEqual(
      golden['row of once:import'],
    )
  })

  it('matches the golden order in which nodes claim a run', () => {
    expect(rankedByScore('schedule:report', ['a', 'b', 'c', 'd', 'e'])).toEqual(golden['ranking of schedule:report'])
  })

  it.each([
    ['a later version', { format: 2 }, bothVersions],
    [
      'an unknown state',
      { state: 'archived' },
      expect.stringMatching(/version 1 .* does not match this release's definition/) as string,
    ],
  ])('keeps `once` from rerunning a job whose record has %s', async (_, change, message) => {
    const other = withRecord('once:import', { ...completed, ...change })
    const work = jest.fn()
    await expect(cluster.settle(createJobs(start('a')).once('import', work))).rejects.toThrow(JobError)
    other.write('once:import', { ...completed, round: 9 }, Infinity)
    cluster.advanceBy(3000)
    expect([work.mock.calls, reports]).toMatchObject([[], [{ key: 'import', message }]])
    expect(other.table.get('once:import')?.value).toMatchObject(change)
  })

  it('keeps a scheduled job from running until its unreadable record expires', () => {
    withRecord('schedule:report', { format: 2, epoch: 3 }, 10_000)
    const work = jest.fn()
    createJobs(start('a')).schedule('report', '* * * * * *', work)
    cluster.advanceBy(9000)
    expect([work.mock.calls, reports]).toMatchObject([[], [{ key: 'report', message: bothVersions }]])
    cluster.advanceBy(15_000)
    expect(work).toHaveBeenCalled()
  })
})

describe('presence', () => {
  const golden = goldenExamples(presenceFormat)['keys'] as Record<string, Json>

  it('writes the golden keys and metadata', () => {
    const gossip = start('a')
    createPresence(gossip).track('room:1', 'ada', { typing: false })
    cluster.advanceBy(100)
    expect(Object.fromEntries(gossip.namespace('presence').entries('a:7000'))).toEqual(golden)
  })

  it('reads the golden keys, and reports a key with a newer format version', () => {
    const keys = start('other').namespace('presence')
    for (const [key, meta] of Object.entries(golden)) keys.set(key, meta)
    keys.set('2000000016:room:1bob', {})
    const presence = createPresence(start('a'))
    cluster.advanceBy(3000)
    expect(presence.list('room:1').items.map(({ id }) => id)).toEqual(['ada'])
    expect(reports).toMatchObject([{ peer: 'other:7000', message: bothVersions }])
  })
})
