import type { SharedMap } from '../../../../src/features/shared-map/index.js'
import { bucketOf } from '../../../../src/features/shared-map/table/entry-table.js'
import { MapDeployment } from '../support.js'
import { choicesFor, type Property } from './history.js'

/** Keys that share a bucket, so that a few deletions push out the old tombstones that it keeps. */
const crowded: string[] = []
for (let i = 0; crowded.length < 36; i++) if (bucketOf(`k${i}`) === 0) crowded.push(`k${i}`)
const keys = crowded.slice(0, 12)
const deletedFillers = crowded.slice(12, 24)
const expiringFillers = crowded.slice(24)

/** A TTL that outlasts every history. */
const yearMs = 365 * 86_400_000

const idAt = (map: SharedMap, key: string): number | undefined => (map.get(key) as { id: number } | undefined)?.id

/**
 * What was deleted stays deleted, and nothing else is lost. Three processes write, delete and are replaced while the
 * network splits and hours pass. Once it has healed, they all agree, and for each key:
 *
 * - they never have a value that a process has seen and then replaced, deleted or overwritten with an expiring one;
 * - they have the last write, if that's a lasting value.
 */
export const deletedStaysDeleted: Property = async (seed) => {
  const { between, oneOf } = choicesFor(seed)
  const deployment = new MapDeployment({ seed, link: { latencyMs: 5 } })
  const { cluster } = deployment
  const hosts = ['a', 'b', 'c']
  deployment.joinAll(...hosts)
  let skippedMs = 0
  let isolated: string | undefined
  const retired = new Set<number | undefined>()
  const lastLasting = new Map<string, number | undefined>()

  const write = (id: number): void => {
    const map = deployment.on(oneOf(hosts))
    const key = oneOf(keys)
    const kind = oneOf(['set', 'set', 'set', 'delete', 'expire'] as const)
    // Large values make a bucket span several pages of a pull, and several pushes.
    const value = { id, padding: 'x'.repeat(oneOf([0, 0, 70_000])) }
    retired.add(idAt(map, key))
    lastLasting.set(key, kind === 'set' ? id : undefined)
    if (kind === 'delete') map.delete(key)
    else if (kind === 'expire') map.set(key, value, { ttlMs: 100 })
    else map.set(key, value, id % 2 === 0 ? { ttlMs: yearMs } : undefined)
  }
  const passHours = (): void => {
    cluster.advanceBy(200)
    for (const map of hosts.map((host) => deployment.on(host))) {
      for (const key of deletedFillers) map.delete(key)
      for (const key of expiringFillers) map.set(key, true, { ttlMs: 100 })
    }
    cluster.advanceBy(3000)
    skippedMs += 7_200_000
    for (const host of hosts) cluster.time(host).step(7_200_000)
    cluster.advanceBy(3000)
  }
  const togglePartition = (): void => {
    isolated = isolated === undefined ? oneOf(hosts) : undefined
    if (isolated === undefined) cluster.network.heal()
    else cluster.network.partition([isolated])
  }
  const replace = async (name: string): Promise<void> => {
    const connected = hosts.filter((host) => host !== isolated)
    const old = oneOf(connected)
    deployment.join(name, {}, { seeds: connected, clockOffsetMs: skippedMs })
    cluster.advanceBy(3000)
    await deployment.leave(old)
    hosts[hosts.indexOf(old)] = name
  }

  for (let step = 0; step < 100; step++) {
    const action = between(1, 100)
    if (step === 20 || (step > 20 && action <= 3)) togglePartition()
    else if (action <= 9) passHours()
    else if (action <= 11) await replace(`new${step}`)
    else write(step)
    cluster.advanceBy(oneOf([2, 2, 20, 200]))
  }
  passHours()
  cluster.network.heal()
  cluster.advanceBy(60_000)

  return keys.flatMap((key) => {
    const [id, ...others] = hosts.map((host) => idAt(deployment.on(host), key))
    const expected = lastLasting.get(key)
    if (others.some((other) => other !== id)) return `the processes disagree on ${key}`
    if (expected !== undefined && id !== expected) return `write ${expected} to ${key} is lost`
    return id !== undefined && retired.has(id) ? `write ${id} to ${key} has come back` : []
  })
}
