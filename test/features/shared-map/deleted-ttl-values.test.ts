import { deletionOf, type MapEntry } from '../../../src/features/shared-map/table/entries.js'
import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import { contentOf, MapDeployment } from './support.js'

const hourMs = 3_600_000
const crowded: string[] = []
for (let i = 0; crowded.length < 150; i++) if (bucketOf(`k${i}`) === 0) crowded.push(`k${i}`)

const skip = ({ cluster }: MapDeployment, ms: number): void => {
  for (const host of cluster.names) cluster.time(host).step(ms)
  cluster.advanceBy(3000)
}

it.each(['deleted', 'shortened', 'made permanent and deleted'])(
  "a value with a long TTL doesn't return after a long partition if it was %s",
  (fate) => {
    const deployment = new MapDeployment()
    const { cluster } = deployment
    const [a, b] = deployment.joinAll('a', 'b')
    const keys = crowded.slice(0, 40)
    for (const key of keys) a.set(key, true, { ttlMs: 24 * hourMs })
    cluster.advanceBy(1000)
    cluster.network.partition(['b'])
    cluster.advanceBy(20_000) // until b has failed, so that no push is waiting for it
    for (const key of keys) {
      if (fate !== 'deleted') a.set(key, false, fate === 'shortened' ? { ttlMs: 100 } : undefined)
      if (fate !== 'shortened') a.delete(key)
    }
    cluster.advanceBy(1000)
    skip(deployment, 2 * hourMs)
    cluster.network.heal()
    cluster.advanceBy(30_000)
    expect([a, b].map(contentOf)).toEqual([{}, {}])
  },
)

it('a bucket keeps a limited number of tombstones for values with a TTL, and only until those would have expired', () => {
  const deployment = new MapDeployment()
  const { table, namespace } = new MapReplica(deployment.cluster.start('a'), 'flags', {})
  const nowMs = Math.floor(namespace.clock().wallMs)
  table.marks.add([[7, 1000 * nowMs]])
  for (const key of crowded) {
    const value: MapEntry = { key, stamp: 1000 * nowMs, writerId: 7, value: true, expiresAt: nowMs + 24 * hourMs }
    table.put(value)
    table.put(deletionOf(key, value.stamp + 1, 7))
  }
  deployment.cluster.advanceBy(5000)
  skip(deployment, 2 * hourMs)
  expect(table.entriesIn(0)).toHaveLength(110)
  skip(deployment, 24 * hourMs)
  expect(table.entriesIn(0)).toHaveLength(10)
})
