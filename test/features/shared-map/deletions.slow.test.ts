import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { map, type Observable, throwError } from 'rxjs'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap, type SharedMap, type SharedMapOptions } from '../../../src/features/shared-map/index.js'
import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { rowTypeOf } from '../../../src/features/shared-map/persistence/bucket-rows.js'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import { type Mark, maxMarks, WriterMarks } from '../../../src/features/shared-map/table/writer-marks.js'
import type { Store } from '../../../src/features/storage/index.js'
import type { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { SimulatedDatabase } from '../storage/simulated-database.js'
import { contentOf, MapDeployment } from './support.js'

const twoHoursMs = 7_200_000
let folder: string
let deployment: MapDeployment
let cluster: SimulatedCluster

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'shared-map-'))
  deployment = new MapDeployment()
  cluster = deployment.cluster
})

afterEach(() => rmSync(folder, { recursive: true }))

const fileOf = (name: string) => ({ file: join(folder, `${name}.json`) })
const joinLater = (host: string, options: SharedMapOptions = {}): SharedMap =>
  deployment.join(host, options, { clockOffsetMs: twoHoursMs })

const neighbours: string[] = []
for (let i = 0; neighbours.length < 11; i++) if (bucketOf(`n${i}`) === bucketOf('revoked')) neighbours.push(`n${i}`)

/** Deletes "revoked", and then enough keys in its bucket that its tombstone is purged when two hours pass. */
const revokeAndPurge = (map: SharedMap): void => {
  map.delete('revoked')
  cluster.advanceBy(100)
  for (const key of neighbours) map.delete(key)
  cluster.advanceBy(1000)
  for (const host of cluster.names) cluster.time(host).step(twoHoursMs)
  cluster.advanceBy(3000)
}

const crashWhenSaved = async (host: string): Promise<void> => {
  await deployment.on(host).replicated({ peers: 0 })
  cluster.crash(host)
}

describe('a value whose tombstone has been purged', () => {
  it('is deleted on a process that was cut off right after writing it, and whose later write survives', async () => {
    const [a, b] = deployment.joinAll('a', 'b')
    b.set('revoked', true)
    await cluster.settle(b.replicated())
    cluster.network.partition(['b'])
    b.set('later', true)
    revokeAndPurge(a)
    const changes: string[] = []
    for (const map of [a, b]) map.changes$.subscribe(({ kind, key }) => changes.push(`${kind} ${key}`))
    cluster.network.heal()
    cluster.advanceBy(30_000)
    expect([contentOf(a), contentOf(b)]).toEqual([{ later: true }, { later: true }])
    expect(changes.sort()).toEqual(['deleted revoked', 'set later'])
  })

  it("is gone from an old file by the time its map is ready, even after the other processes' restart", async () => {
    const a = deployment.join('a', fileOf('a'))
    a.set('stays', true)
    await a.replicated()
    a.set('revoked', true)
    deployment.join('old', fileOf('old'))
    await crashWhenSaved('old')
    revokeAndPurge(a)
    await crashWhenSaved('a')
    joinLater('a', fileOf('a'))
    cluster.advanceBy(3000)
    expect(contentOf(joinLater('old', fileOf('old')))).toEqual({ stays: true })
    await crashWhenSaved('old')
    await crashWhenSaved('a')
  })

  it('is removed from a store row that brings it back', async () => {
    const database = new SimulatedDatabase(cluster.scheduler)
    const a = deployment.join('a', { store: database.storeFor('a', () => cluster.time('a')) })
    const row = () => database.rowOf(rowTypeOf('flags'), String(bucketOf('revoked')))!
    a.set('revoked', 'secret')
    await cluster.settle(a.replicated())
    const old = row()
    revokeAndPurge(a)
    database.edit(rowTypeOf('flags'), old.id, old)
    cluster.advanceBy(6000)
    expect([contentOf(a), row().meta.includes('secret')]).toEqual([{}, false])
  })
})

describe('after a full restart from a store,', () => {
  const type = rowTypeOf('flags')
  let database: SimulatedDatabase
  const storeOf = (host: string) => ({ store: database.storeFor(host, () => cluster.time(host)) })

  /** Cuts `b` off from its peer and the database, and returns the map of that peer. */
  const isolate = (): SharedMap => {
    database = new SimulatedDatabase(cluster.scheduler)
    const a = deployment.join('a', storeOf('a'))
    deployment.join('b', storeOf('b'))
    a.set('revoked', true)
    a.set('stays', true)
    cluster.advanceBy(2000)
    cluster.network.partition(['b'])
    database.fateOf = ({ host }) => (host === 'b' ? 'refused' : undefined)
    return a
  }

  /** Replaces `a`, reconnects `b`, and returns what both have. */
  const restartAndHeal = (options = storeOf('next')): object[] => {
    cluster.crash('a')
    const next = deployment.join('next', options, {
      clockOffsetMs: twoHoursMs,
      seeds: ['b'],
      options: { bootstrap: { aloneAfterMs: 1000 } },
    })
    cluster.advanceBy(6000)
    cluster.network.heal()
    database.fateOf = () => undefined
    cluster.advanceBy(60_000)
    return [next, deployment.on('b')].map(contentOf)
  }

  it("a deleted value doesn't return with a process that was cut off, whose own write survives", () => {
    const a = isolate()
    deployment.on('b').set('unseen', true)
    revokeAndPurge(a)
    a.set(neighbours[0]!, true, { ttlMs: 1000 }) // rewrites the row without the tombstone
    cluster.advanceBy(65_000)
    expect(database.rowOf(type, String(bucketOf('revoked')))!.meta).not.toContain('revoked')
    expect(restartAndHeal()).toEqual(Array(2).fill({ stays: true, unseen: true }))
  })

  it('a deleted value stays deleted if the store rejects large batches', () => {
    const a = isolate()
    for (let i = 0; i < 40; i++) a.set(`other-${i}`, true)
    revokeAndPurge(a)
    a.set(neighbours[0]!, true, { ttlMs: 1000 })
    cluster.advanceBy(65_000)
    const { store } = storeOf('next')
    const load: Store['load'] = (type, ids, versions) =>
      ids.length > 25 ? throwError(() => new Error('too many keys')) : store.load(type, ids, versions)
    for (const content of restartAndHeal({ store: { ...store, load } })) expect(content).not.toHaveProperty('revoked')
  })

  it('a deleted value stays deleted if the map is copied from a peer without marks', () => {
    const a = isolate()
    revokeAndPurge(a)
    a.set(neighbours[0]!, true, { ttlMs: 1000 })
    cluster.advanceBy(65_000)
    cluster.crash('a')
    database.fateOf = ({ host, ids }) =>
      host === 'b' || (host === 'old' && ids.includes('marks')) ? 'refused' : undefined
    const node = { clockOffsetMs: twoHoursMs, options: { bootstrap: { aloneAfterMs: 1000 } } }
    deployment.join('old', storeOf('old'), { ...node, seeds: ['b'] })
    const next = deployment.join('next', storeOf('next'), { ...node, seeds: ['old', 'b'] })
    cluster.advanceBy(3000)
    cluster.crash('old')
    cluster.network.heal()
    database.fateOf = () => undefined
    cluster.advanceBy(60_000)
    expect([next, deployment.on('b')].map(contentOf)).toEqual(Array(2).fill({ stays: true }))
  })

  it("a value that the store never committed isn't taken for deleted", () => {
    const a = isolate()
    cluster.network.heal()
    const bucket = String(bucketOf('unsaved'))
    database.fateOf = ({ host, method, ids }) =>
      host === 'b' || (method === 'save' && ids.includes(bucket)) ? 'refused' : undefined
    cluster.advanceBy(1000)
    deployment.on('b').set('unsaved', true)
    cluster.advanceBy(3000)
    cluster.network.partition(['b'])
    revokeAndPurge(a)
    a.set(neighbours[0]!, true, { ttlMs: 1000 })
    cluster.advanceBy(130_000)
    expect(restartAndHeal()).toEqual(Array(2).fill(expect.objectContaining({ unsaved: true })))
  })

  it("a value whose row has gone missing isn't taken for deleted", () => {
    const a = isolate()
    revokeAndPurge(a)
    a.set(neighbours[0]!, true, { ttlMs: 1000 })
    cluster.advanceBy(65_000)
    const { store } = storeOf('next')
    const isKept = (id: string): boolean => id !== String(bucketOf('stays'))
    const damaged: Store = {
      ...store,
      list: (type) => (store.list(type) as Observable<string[]>).pipe(map((ids) => ids.filter(isKept))),
      load: (type, ids, versions) => store.load(type, ids.filter(isKept), versions),
    }
    expect(restartAndHeal({ store: damaged })).toEqual(Array(2).fill(expect.objectContaining({ stays: true })))
  })
})

it('a value that was written before start() stays deleted after its deleter has been replaced', () => {
  const a = createSharedMap(cluster.prepare('a'), 'flags')
  a.set('revoked', true)
  a.set('stays', true)
  cluster.run('a')
  const b = deployment.join('b', {}, { seeds: ['a'] })
  cluster.advanceBy(2000)
  cluster.network.partition(['b'])
  a.delete('revoked')
  const next = deployment.join('next', {}, { seeds: ['a', 'b'] })
  cluster.crash('a')
  cluster.advanceBy(100)
  for (const key of neighbours) next.delete(key)
  for (const host of cluster.names) cluster.time(host).step(twoHoursMs)
  cluster.advanceBy(3000)
  cluster.network.heal()
  cluster.advanceBy(60_000)
  expect([next, b].map(contentOf)).toEqual(Array(2).fill({ stays: true }))
})

describe('an old value that no mark covers', () => {
  it.each(['deleted', 'overwritten and deleted'])('keeps its tombstone if it was %s', async (fate) => {
    const a = deployment.join('a')
    const peer = createMessages(cluster.start('b'), { namespace: 'map:flags' })
    cluster.advanceBy(2000)
    const push = () => cluster.settle(peer.request('a:7000', 'push', { entries: [['revoked', 1, 7, true]] }))
    await push()
    if (fate !== 'deleted') a.set('revoked', false)
    revokeAndPurge(a)
    await push()
    expect(contentOf(a)).toEqual({})
  })

  it('is accepted and reported if this process never had it', async () => {
    const a = deployment.join('a')
    revokeAndPurge(a)
    const peer = createMessages(cluster.start('b'), { namespace: 'map:flags' })
    cluster.advanceBy(2000)
    await cluster.settle(peer.request('a:7000', 'push', { entries: [['unknown', 1, 7, true]] }))
    expect(contentOf(a)).toEqual({ unknown: true })
    expect(deployment.diagnosticsOf('map-outdated')).toMatchObject([{ key: 'unknown' }])
  })

  it("is restored from a peer if someone has removed its line from another process's file", async () => {
    const a = deployment.join('a', fileOf('a'))
    a.set('stays', true)
    await a.replicated()
    deployment.join('b', fileOf('b'))
    await crashWhenSaved('b')
    revokeAndPurge(a)
    await crashWhenSaved('a')
    const lines = readFileSync(fileOf('a').file, 'utf8').split('\n')
    writeFileSync(fileOf('a').file, lines.filter((line) => !line.includes('stays')).join('\n'))
    const repaired = joinLater('a', fileOf('a'))
    cluster.advanceBy(3000)
    const b = joinLater('b', fileOf('b'))
    cluster.advanceBy(5000)
    expect([contentOf(repaired), contentOf(b)]).toEqual([{ stays: true }, { stays: true }])
    await crashWhenSaved('b')
    await crashWhenSaved('a')
  })

  it("survives a partition if it was written after its writer's clock went back", () => {
    const [a, b] = deployment.joinAll('a', 'b')
    b.set('before', true)
    cluster.advanceBy(1000)
    cluster.network.partition(['b'])
    cluster.time('b').step(-600_000)
    b.set('after', true)
    revokeAndPurge(a)
    cluster.network.heal()
    cluster.advanceBy(30_000)
    expect([a, b].map(contentOf)).toEqual(Array(2).fill({ before: true, after: true }))
  })
})

it('a replica whose clock has briefly jumped ahead gets back the live values that it purged', () => {
  const [a, b] = deployment.joinAll('a', 'b')
  const keys = ['revoked', ...neighbours]
  for (const key of keys) b.set(key, true, { ttlMs: 600_000 })
  cluster.advanceBy(1000)
  cluster.network.partition(['b'])
  cluster.time('a').step(twoHoursMs)
  cluster.advanceBy(15_000)
  cluster.time('a').step(-twoHoursMs)
  cluster.network.heal()
  cluster.advanceBy(30_000)
  expect([b.entries().size, a.entries().size > 0]).toEqual([keys.length, true])
})

describe('after a clock jump has purged recent tombstones,', () => {
  it.each(['a peer', 'its file'])('a replica that has the map from %s keeps their values deleted', async (source) => {
    const [a] = deployment.joinAll('a', 'b')
    a.set('revoked', true)
    await cluster.settle(a.replicated())
    cluster.network.partition(['b'])
    revokeAndPurge(a)
    for (const host of cluster.names) cluster.time(host).step(-twoHoursMs)
    cluster.advanceBy(30_000)
    deployment.join('next', fileOf('next'))
    cluster.advanceBy(3000)
    await deployment.on('next').replicated({ peers: 0 })
    cluster.crash('a')
    if (source === 'its file') {
      cluster.crash('next')
      deployment.join('next', fileOf('next'), { seeds: ['b'], options: { bootstrap: { aloneAfterMs: 1000 } } })
    }
    cluster.network.heal()
    cluster.advanceBy(60_000)
    expect(['next', 'b'].map((host) => contentOf(deployment.on(host)))).toEqual([{}, {}])
    await crashWhenSaved('next')
  })

  it('a new write reaches that replica and its copy, and neither reports it as old', () => {
    const a = deployment.join('a')
    cluster.time('a').step(twoHoursMs)
    revokeAndPurge(a)
    cluster.time('a').step(-2 * twoHoursMs)
    const [copy, writer] = deployment.joinAll('copy', 'writer')
    writer.set('new', true)
    cluster.advanceBy(30_000)
    expect([a.get('new'), copy.get('new')]).toEqual([true, true])
    expect(deployment.diagnosticsOf('map-outdated')).toEqual([])
  })
})

describe('a live value with a TTL', () => {
  const dayMs = 86_400_000
  const stepAll = (ms: number): void => {
    for (const host of cluster.names) cluster.time(host).step(ms)
    cluster.advanceBy(3000)
  }

  it("survives if its writer's clock is days ahead when a replica that missed it returns", () => {
    const [a, b, c] = deployment.joinAll('a', 'b', 'c')
    cluster.network.partition(['b'])
    cluster.advanceBy(30_000)
    a.set('session', true, { ttlMs: dayMs })
    cluster.advanceBy(1000)
    revokeAndPurge(b)
    cluster.network.partition(['a'], ['b'], ['c'])
    cluster.time('a').step(2 * dayMs)
    cluster.advanceBy(20_000)
    cluster.network.heal()
    cluster.network.partition(['c'])
    cluster.advanceBy(60_000)
    a.set('other', true)
    cluster.advanceBy(5000)
    cluster.network.heal()
    cluster.advanceBy(60_000)
    expect([b, c].map(contentOf)).toEqual(Array(2).fill({ session: true, other: true }))
  })

  it('survives if a replica purged it during a clock jump, and then passed on its marks', () => {
    const [, b, c] = deployment.joinAll('a', 'b', 'c')
    const keys = ['revoked', ...neighbours]
    cluster.network.partition(['b'])
    cluster.advanceBy(30_000)
    for (const key of keys) c.set(key, true, { ttlMs: dayMs })
    cluster.advanceBy(1000)
    cluster.network.partition(['a'], ['b'], ['c'])
    for (const ms of [2 * dayMs, -2 * dayMs]) {
      cluster.time('a').step(ms)
      cluster.advanceBy(20_000)
    }
    stepAll(twoHoursMs)
    cluster.network.heal()
    cluster.network.partition(['c'])
    cluster.advanceBy(60_000)
    cluster.network.heal()
    cluster.advanceBy(60_000)
    expect([b, c].map((map) => map.entries().size)).toEqual(Array(2).fill(keys.length))
  })
})

describe("writers' marks", () => {
  it("aren't taken from a push that was meant for an earlier process", async () => {
    const replica = new MapReplica(cluster.start('a'), 'flags', {})
    const peer = createMessages(cluster.start('b'), { namespace: 'map:flags' })
    cluster.advanceBy(2000)
    await cluster.settle(peer.request('a:7000', 'push', { entries: [['x', 100, 7]], to: replica.id + 1 }))
    await cluster.settle(peer.request('a:7000', 'push', { entries: [['y', 100, 8]], to: replica.id }))
    expect(replica.table.marks.since(0)).toEqual([[8, 100]])
  })

  it("are bounded, and a forgotten one isn't passed on again", () => {
    const marks = new WriterMarks()
    const all = Array.from({ length: 3 * maxMarks }, (_, i): Mark => [i, i + 1])
    for (const mark of all) marks.add([mark])
    const { version } = marks
    marks.add(all)
    expect(marks.since(0).length).toBeLessThanOrEqual(maxMarks)
    expect([marks.stampOf(all.length - 1), marks.since(version)]).toEqual([all.length, []])
  })
})
