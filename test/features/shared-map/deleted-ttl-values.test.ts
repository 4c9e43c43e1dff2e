import { createSharedMap } from '../../../src/features/shared-map/index.js'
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
    const keys = crowded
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

it.each(['before', 'after'])(
  "a value with a long TTL that was written %s start() doesn't return once its deleter has been replaced",
  (when) => {
    const deployment = new MapDeployment()
    const { cluster } = deployment
    const a = createSharedMap(cluster.prepare('a'), 'flags')
    if (when === 'after') cluster.run('a')
    for (const key of [...crowded, 'stays']) a.set(key, true, { ttlMs: 24 * hourMs })
    if (when === 'before') cluster.run('a')
    const b = deployment.join('b', {}, { seeds: ['a'] })
    cluster.advanceBy(2000)
    cluster.network.partition(['b'])
    cluster.advanceBy(20_000)
    for (const key of crowded) a.delete(key)
    const next = deployment.join('next', {}, { seeds: ['a', 'b'] })
    cluster.crash('a')
    skip(deployment, 2 * hourMs)
    cluster.network.heal()
    cluster.advanceBy(60_000)
    expect([next, b].map(contentOf)).toEqual(Array(2).fill({ stays: true }))
  },
)
