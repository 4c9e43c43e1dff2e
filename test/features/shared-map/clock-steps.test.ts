import { interval } from 'rxjs'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import { SimulatedDatabase } from '../storage/simulated-database.js'
import { MapDeployment } from './support.js'

const hourMs = 3_600_000
const steps = ['writer', 'reader'].flatMap((host) => [-3 * hourMs, -8000, 8000, 3 * hourMs].map((ms) => ({ host, ms })))

describe.each(steps)("after the $host's clock steps by $ms ms,", ({ host, ms }) => {
  it("a renewed map value doesn't expire until it's abandoned", () => {
    const deployment = new MapDeployment({ link: { latencyMs: 5 } })
    const { cluster } = deployment
    const maps = deployment.joinAll('writer', 'reader')
    const renewals = interval(3000, cluster.time('writer')).subscribe(() => maps[0].set('lease', 1, { ttlMs: 10_000 }))
    cluster.advanceBy(5500)
    const kinds: string[] = []
    for (const map of maps) map.changes$.subscribe(({ kind }) => kinds.push(kind))
    cluster.time(host).step(ms)
    expect(maps.map((map) => map.get('lease'))).toEqual([1, 1])
    cluster.advanceBy(12_600)
    renewals.unsubscribe()
    cluster.advanceBy(9800)
    expect(kinds).toEqual([])
    cluster.advanceBy(200)
    expect(kinds).toEqual(['expired', 'expired'])
  })

  it('map values keep their TTLs, even on a process that copies them later', async () => {
    const deployment = new MapDeployment({ link: { latencyMs: 5 } })
    const { cluster } = deployment
    const [writer] = deployment.joinAll('writer', 'reader')
    // More keys than a bucket would keep if it took them for old tombstones.
    const keys = Array.from({ length: 30_000 }, (_, i) => `k${i}`).filter((key) => bucketOf(key) === 0)
    for (const key of keys) writer.set(key, 1, { ttlMs: 20_000 })
    writer.set('expired', 1, { ttlMs: 500 })
    const expiryMs = deployment.nowMs + 20_000
    cluster.advanceBy(1000)
    cluster.time(host).step(ms)
    cluster.advanceBy(3000)
    await deployment.leave(host === 'writer' ? 'reader' : 'writer')
    const maps = [deployment.on(host), deployment.join('late', {}, { seeds: [host] })]
    expect(maps.map((map) => map.get('expired'))).toEqual([undefined, undefined])
    cluster.advanceBy(expiryMs - 200 - deployment.nowMs)
    expect(maps.map((map) => map.entries().size)).toEqual([keys.length, keys.length])
    cluster.advanceBy(400)
    expect(maps.map((map) => map.entries().size)).toEqual([0, 0])
  })
})

it("a new map value doesn't arrive expired just after its reader's clock steps forward", () => {
  const deployment = new MapDeployment({ link: { latencyMs: 5 } })
  const [writer, reader] = deployment.joinAll('writer', 'reader')
  deployment.cluster.time('reader').step(hourMs)
  writer.set('lease', 1, { ttlMs: 10_000 })
  deployment.cluster.advanceBy(8000)
  expect(reader.get('lease')).toBe(1)
})

it("a renewed map value doesn't expire if two clocks step apart", () => {
  const deployment = new MapDeployment({ link: { latencyMs: 5 } })
  const { cluster } = deployment
  const [writer, reader] = deployment.joinAll('writer', 'reader')
  interval(300, cluster.time('writer')).subscribe(() => writer.set('lease', 1, { ttlMs: 1000 }))
  cluster.advanceBy(1000)
  const values: unknown[] = []
  reader.value$('lease').subscribe((value) => values.push(value))
  cluster.time('reader').step(hourMs)
  cluster.time('writer').step(-hourMs)
  cluster.advanceBy(5000)
  expect(values).toEqual([1])
})

it("a suspend counts toward a map value's TTL", () => {
  const deployment = new MapDeployment()
  const map = deployment.join('alone')
  map.set('lease', 1, { ttlMs: 10_000 })
  deployment.cluster.time('alone').skip(11_000)
  expect(map.get('lease')).toBeUndefined()
})

it('a value loaded from a store expires at its stored date once the clock is corrected', async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const database = new SimulatedDatabase(cluster.scheduler)
  const join = (host: string, clockOffsetMs: number) =>
    deployment.join(host, { store: database.storeFor(host, () => cluster.time(host)) }, { clockOffsetMs })
  const writer = join('writer', 0)
  writer.set('ada', 'admin', { ttlMs: 60_000 })
  const expiryMs = deployment.nowMs + 60_000
  await cluster.settle(writer.replicated())
  cluster.crash('writer')
  const kinds: string[] = []
  join('behind', -hourMs).changes$.subscribe(({ kind }) => kinds.push(kind))
  cluster.time('behind').step(hourMs)
  cluster.advanceBy(expiryMs - 200 - deployment.nowMs)
  expect(kinds).toEqual([])
  cluster.advanceBy(400)
  expect(kinds).toEqual(['expired'])
})
