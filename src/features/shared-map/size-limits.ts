import { getHeapStatistics } from 'node:v8'
import { ValueError } from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import { maxEntryBytes } from './codecs.js'
import type { MapContext } from './context.js'
import { bytesOf, type MapEntry } from './table/entries.js'
import { horizonAt } from './table/entry-sums.js'
import { alarmBytes } from './table/footprint.js'

const MiB = 2 ** 20
/** Without `maxMapBytes`, a map may hold this much JSON, and can always take this much memory. */
const defaultMapBytes = 128 * MiB

type Context = MapContext & { readonly expiring: ReadonlyMap<string, MapEntry> }

/**
 * Throws if a write would exceed a size limit. Expired entries stop counting after about an hour (see
 * `horizonAt`). A full map still accepts writes that don't make it larger, such as deleting a key that it has.
 */
export const checkLimits = (context: Context, entry: MapEntry, maxMapBytes: number | undefined): void => {
  const { name, namespace, policy, table, expiring } = context
  const replaced = table.get(entry.key)
  const refuse = (limit: NonNullable<ValueError['limit']>, reason: string): never => {
    const message = `cannot ${entry.value === undefined ? 'delete' : 'set'} ${show(entry.key)} in shared map "${name}" (${limit.name} = ${limit.max}): ${reason}`
    throw new ValueError(message, { limit })
  }
  const bytes = bytesOf(entry)
  if (bytes > maxEntryBytes)
    refuse({ name: 'maxValueBytes', max: maxEntryBytes }, `the entry is too large (${bytes} bytes including the key)`)
  if (entry.value === undefined && replaced !== undefined) return
  const { sums } = table
  const hasAlarm = entry.visibleUntil !== undefined && policy.usesTtls
  const footprint = sums.footprints.of(entry, bytes) + (hasAlarm ? alarmBytes : 0)
  const alarmsBytes = expiring.size * alarmBytes
  // A footprint is never smaller than the JSON, so this covers both limits.
  if (sums.allFootprint + alarmsBytes + footprint <= (maxMapBytes ?? defaultMapBytes)) return

  const horizonMs = horizonAt(namespace.clock().wallMs)
  const counted = (replaced?.expiresAt ?? Infinity) > horizonMs ? replaced : undefined
  const countedBytes = counted === undefined ? 0 : bytesOf(counted)
  const countedFootprint = counted === undefined ? 0 : sums.footprints.of(counted, countedBytes)
  const growth = footprint - countedFootprint - (expiring.has(entry.key) ? alarmBytes : 0)
  const heapBytes = sums.footprintAfter(horizonMs) + alarmsBytes + growth
  const refuseAsFull = (max: number): never => {
    const advice = `delete keys or raise maxMapBytes above the ${Math.ceil(heapBytes / MiB)} MiB of memory that it needs`
    return refuse({ name: 'maxMapBytes', max }, `the map is full; ${advice}`)
  }
  const hasTooMuchJson = bytes > countedBytes && sums.bytesAfter(horizonMs) + bytes - countedBytes > defaultMapBytes
  if (maxMapBytes === undefined && hasTooMuchJson) refuseAsFull(defaultMapBytes)
  if (growth <= 0 || (policy.growsWhenFull && counted !== undefined)) return
  const maxHeapBytes = maxMapBytes ?? defaultHeapBytes()
  if (heapBytes > maxHeapBytes) refuseAsFull(maxHeapBytes)
}

let heapLimit: number | undefined

/**
 * Returns how much memory a map may take by default. A fixed amount would either exhaust a small heap, or refuse a map
 * that a large one holds easily.
 */
const defaultHeapBytes = (): number => {
  heapLimit ??= getHeapStatistics().heap_size_limit
  return Math.max(defaultMapBytes, Math.floor(heapLimit / 4 / MiB) * MiB)
}
