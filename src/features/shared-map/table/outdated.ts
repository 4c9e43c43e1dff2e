// Recognizes values whose tombstone has been purged, and replaces them with a new one.
import type { MapContext } from '../context.js'
import { burialOf, type MapEntry } from './entries.js'

/** Whether the entry is a value that a purged tombstone may have replaced. */
export const mayBeOutdated = (entry: MapEntry, purgedUntilMs: number): boolean =>
  Math.floor(entry.stamp / 1000) <= purgedUntilMs && entry.value !== undefined

/**
 * Returns what to put in the table for an entry from a peer or a store. That's the entry itself, unless we've seen it
 * before and yet it would win, which means that we've purged the tombstone that replaced it.
 */
export const buriedIfOutdated = ({ table, stamps, namespace }: MapContext, entry: MapEntry): MapEntry => {
  if (!mayBeOutdated(entry, table.purgedUntilMs)) return entry
  stamps.publish()
  const current = table.get(entry.key)
  const isOutdated = table.marks.covers(entry) && (current === undefined || table.compare(entry, current) > 0)
  return isOutdated ? burialOf(entry, namespace.clock().wallMs) : entry
}
