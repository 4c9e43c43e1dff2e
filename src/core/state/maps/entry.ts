import type { Json } from '../../lib/json.js'
import type { Delta, DeltaEntry } from '../messages/message.js'
import type { Sizes } from '../messages/sizes.js'

/** The newest state of one key: a value or a tombstone. Immutable. */
export interface Entry extends Omit<DeltaEntry, 'remainingMs'> {
  /** When the value expires, on this node's monotonic clock; `Infinity` for never, and for tombstones. */
  readonly deadlineMs: number
}

/**
 * Converts an entry from a message. Its remaining time becomes a deadline on this node's clock. So nodes need no common clock, and
 * each hop adds only its latency.
 */
export const entryOf = ({ key, version, kind, value, remainingMs, bytes }: DeltaEntry, nowMs: number): Entry => {
  // No object rest and spread here: they make every later read of an entry slower in V8.
  return { key, version, kind, value, deadlineMs: kind === 'set' ? nowMs + remainingMs : Infinity, bytes }
}

/** Converts an entry for a message. One that has expired travels as its tombstone. */
export const deltaEntryOf = (entry: Entry, nowMs: number, sizes: Sizes): DeltaEntry => {
  const current = entry.kind === 'set' && entry.deadlineMs <= nowMs ? expired(entry, sizes) : entry
  const { key, version, kind, value, deadlineMs, bytes } = current
  return { key, version, kind, value, remainingMs: kind === 'set' ? deadlineMs - nowMs : 0, bytes }
}

/**
 * The tombstone of an expired entry, with the same key and version. Without a tombstone an older value could come back from a node that
 * missed the write. The tombstone counts at most as many bytes as the value, so that it always fits.
 */
export const expired = (entry: Entry, sizes: Sizes): Entry => {
  const bytes = Math.min(entry.bytes, sizes.entry(entry.key, null))
  return { ...entry, kind: 'expired', value: null, deadlineMs: Infinity, bytes }
}

/** An upper bound of the encoded bytes of the entries of these deltas. */
export const entryBytesOf = (deltas: readonly Delta[]): number => {
  let sum = 0
  for (const { entries } of deltas) for (const { bytes } of entries) sum += bytes
  return sum
}

/** A change of one key that subscribers see. */
export interface Change extends Omit<Entry, 'bytes'> {
  /** The value before the change; `undefined` if there was none. */
  readonly previous: Json | undefined
}

/** The change when `after` replaces `before`; `undefined` if subscribers see no difference. */
export const changeBetween = (before: Entry | undefined, after: Entry): Change | undefined => {
  const previous = before?.kind === 'set' ? before : undefined
  if (after.kind !== 'set' && previous === undefined) return undefined
  if (after.kind === 'set' && previous?.version === after.version) return undefined
  const { key, kind, version, value, deadlineMs } = after
  return { key, kind, version, value, previous: previous?.value, deadlineMs }
}
