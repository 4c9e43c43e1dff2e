import { rowTypeOf } from '../../../src/features/shared-map/persistence/bucket-rows.js'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import type { SharedMap } from '../../../src/features/shared-map/index.js'
import type { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { SimulatedDatabase } from '../storage/simulated-database.js'
import { MapDeployment } from './support.js'

let deployment: MapDeployment
let cluster: SimulatedCluster
let database: SimulatedDatabase
let expiryMs: number

const join = (host: string, clockOffsetMs = 0): SharedMap =>
  deployment.join(host, { store: database.storeFor(host, () => cluster.time(host)) }, { clockOffsetMs })

const row = () => database.rowOf(rowTypeOf('flags'), String(bucketOf('ada')))

/** Returns the map's value just before and just after the moment that its writer meant it to expire. */
const aroundExpiry = (map: SharedMap): unknown[] =>
  [-200, 200].map((ms) => {
    cluster.advanceBy(expiryMs + ms - deployment.nowMs)
    return map.get('ada')
  })

beforeEach(async () => {
  deployment = new MapDeployment()
  cluster = deployment.cluster
  database = new SimulatedDatabase(cluster.scheduler)
  const writer = join('writer')
  writer.set('ada', 'admin', { ttlMs: 20_000 })
  expiryMs = deployment.nowMs + 20_000
  await cluster.settle(writer.replicated())
})

describe("a stored value's expiry", () => {
  it.each([-60_000, 60_000])("follows a peer's TTL on a process whose clock is off by %i ms, without a save", (ms) => {
    const before = row()
    expect([aroundExpiry(join('skewed', ms)), row()]).toEqual([['admin', undefined], before])
  })

  it('is passed on correctly by a process with a wrong clock, after the writer has left', async () => {
    join('behind', -60_000)
    await deployment.leave('writer')
    expect(aroundExpiry(join('ahead', 60_000))).toEqual(['admin', undefined])
  })

  it("doesn't follow a peer that only has the stored date and a wrong clock", () => {
    cluster.crash('writer')
    join('behind', -60_000)
    expect(aroundExpiry(join('right'))).toEqual(['admin', undefined])
  })

  it("isn't shifted when a process with a wrong clock saves another key in the same row", async () => {
    const behind = join('behind', -60_000)
    let neighbour = 0
    while (bucketOf(String(neighbour)) !== bucketOf('ada')) neighbour += 1
    behind.set(String(neighbour), true)
    await cluster.settle(behind.replicated())
    for (const host of cluster.names) cluster.crash(host)
    expect(aroundExpiry(join('right'))).toEqual(['admin', undefined])
  })
})
