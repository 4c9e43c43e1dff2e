import { ValueError } from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import { maxEntryBytes } from './codecs.js'
import type { MapContext } from './context.js'
import { bytesOf, type MapEntry } from './table/entries.js'
import { horizonAt } from './table/entry-sums.js'
import { alarmBytes } from './table/footprint.js'

const defaultMaxMapBytes = 2 ** 27

/**
 * Throws if a write would exceed a size limit. Expired entries stop counting after about an hour (see
 * `horizonAt`). A full map still accepts writes that don't make it larger, such as deleting a key that it has.
 */
export const checkLimits = (
  { name, namespace, table, expiring }: MapContext & { readonly expiring: ReadonlyMap<string, MapEntry> },
  entry: MapEntry,
  maxMapBytes = defaultMaxMapBytes,
): void => {
  const replaced = table.get(entry.key)
  const refuse = (limit: NonNullable<ValueError['limit']>, reason: string): never => {
    const message = `cannot ${entry.value === undefined ? 'delete' : 'set'} ${show(entry.key)} in shared map "${name}" (${limit.name} = ${limit.max}): ${reason}`
    throw new ValueError(message, { limit })
  }
  const bytes = bytesOf(entry)
  if (bytes > maxEntryBytes)
    refuse({ name: 'maxValueBytes', max: maxEntryBytes }, `the entry is too large (${bytes} bytes including the key)`)
  const { sums } = table
  // Job records, which have a custom order, have no alarms.
  const hasAlarm = entry.visibleUntil !== undefined && table.isLastWriterWins
  const footprint = sums.footprintOf(entry, bytes) + (hasAlarm ? alarmBytes : 0)
  const roomBytes = maxMapBytes - expiring.size * alarmBytes
  if (sums.allFootprint + footprint <= roomBytes || (entry.value === undefined && replaced !== undefined)) return
  const horizonMs = horizonAt(namespace.clock().wallMs)
  const isCounted = replaced !== undefined && (replaced.expiresAt ?? Infinity) > horizonMs
  const growth = footprint - (isCounted ? sums.footprintOf(replaced) : 0) - (expiring.has(entry.key) ? alarmBytes : 0)
  if (growth > 0 && sums.footprintAfter(horizonMs) + growth > roomBytes)
    refuse({ name: 'maxMapBytes', max: maxMapBytes }, 'the map is full; delete keys or raise maxMapBytes')
}
