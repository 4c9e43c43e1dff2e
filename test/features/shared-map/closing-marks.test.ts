import { rowTypeOf } from '../../../src/features/shared-map/persistence/bucket-rows.js'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import { type Fate, SimulatedDatabase } from '../storage/simulated-database.js'
import { contentOf, MapDeployment } from './support.js'

const type = rowTypeOf('flags')
const twoHoursMs = 7_200_000
const crowded: string[] = []
for (let i = 0; crowded.length < 40; i++) if (bucketOf(`k${i}`) === 0) crowded.push(`k${i}`)

const setUp = () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const database = new SimulatedDatabase(cluster.scheduler)
  const storeOf = (host: string) => ({ store: database.storeFor(host, () => cluster.time(host)) })
  const join = (host: string) => deployment.join(host, storeOf(host))
  const storedMarks = () => (JSON.parse(database.rowOf(type, 'marks')?.meta ?? '{}') as { marks?: unknown[] }).marks
  return { deployment, cluster, database, storeOf, join, storedMarks }
}

describe("a shared map's marks", () => {
  it.each(['leaves', 'closes'])('keep a value deleted if its writer %s right after writing it', async (how) => {
    const { deployment, cluster, database, storeOf, join } = setUp()
    const a = join('a')
    join('stale')
    for (const key of [...crowded, 'stays']) a.set(key, true)
    cluster.advanceBy(2000)
    cluster.network.partition(['stale'])
    database.fateOf = ({ host }) => (host === 'stale' ? 'refused' : undefined)
    cluster.advanceBy(20_000)
    for (const key of crowded) a.delete(key)
    if (how === 'leaves') await deployment.leave('a')
    else await cluster.settle(a.close()).then(() => cluster.crash('a'))

    cluster.time('stale').step(twoHoursMs)
    const node = { clockOffsetMs: twoHoursMs, seeds: ['stale'], options: { bootstrap: { aloneAfterMs: 1000 } } }
    const next = deployment.join('next', storeOf('next'), node)
    cluster.advanceBy(3000)
    next.set(crowded[0]!, true, { ttlMs: 100 }) // rewrites the row without the purged tombstones
    cluster.advanceBy(3000)
    cluster.network.heal()
    database.fateOf = () => undefined
    cluster.advanceBy(30_000)
    expect([next, deployment.on('stale')].map(contentOf)).toEqual(Array(2).fill({ stays: true }))
  })

  it.each(['together', 'in turn'])("cover every writer's last write if all replicas leave %s", async (order) => {
    const { deployment, cluster, join, storedMarks } = setUp()
    const hosts = ['a', 'b', 'c']
    for (const host of hosts) join(host)
    cluster.advanceBy(2000)
    for (const host of hosts) deployment.on(host).set(host, true)
    for (const host of hosts) {
      if (order === 'together') cluster.leave(host)
      else await deployment.leave(host)
    }
    await deployment.until(() => cluster.names.length === 0)
    expect(storedMarks()).toHaveLength(3)
  })

  it.each<[string, Fate, number, number]>([
    ['has just begun to fail', 'refused', 0, 50],
    ['has just stopped responding', 'hangs', 0, 550],
    ['is known not to respond', 'hangs', 11_000, 50],
  ])("don't hold up a close if the store %s", async (_, fate, outageMs, maxMs) => {
    const { deployment, cluster, database, join, storedMarks } = setUp()
    const a = join('a')
    a.set('key', true)
    cluster.advanceBy(2000)
    database.fateOf = () => fate
    cluster.advanceBy(outageMs)
    const startMs = cluster.scheduler.now()
    let isClosed = false
    void a.close().then(() => {
      isClosed = true
    })
    await deployment.until(() => isClosed)
    expect(cluster.scheduler.now() - startMs).toBeLessThan(maxMs)
    expect([storedMarks(), deployment.diagnosticsOf('not-handed-over')]).toEqual([undefined, []])
  })

  it("aren't saved at a close if the store rejects a row that they cover", async () => {
    const { cluster, database, join, storedMarks } = setUp()
    const a = join('a')
    cluster.advanceBy(2000)
    database.fateOf = ({ method, ids }) =>
      method === 'save' && !ids.includes('marks') ? 'violates a constraint' : undefined
    a.set('key', true)
    await cluster.settle(a.close())
    expect(storedMarks()).toBeUndefined()
  })
})
