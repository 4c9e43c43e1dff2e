import type { MapEntry } from './table/entries.js'

/** Everything that differs between shared maps and the features built on a replica. All nodes must use the same. */
export interface MapPolicy {
  /** Returns a positive number if `a` wins, a negative one if `b` wins, or 0 to let the last write win. */
  readonly order: (a: MapEntry, b: MapEntry) => number
  /** Whether a tombstone can beat a later write. If so, a writer has to read it to write an entry that wins. */
  readonly ordersTombstones: boolean
  /** Whether to keep marks. They only work if the tombstone that replaces an outdated value is sure to win. */
  readonly usesMarks: boolean
  /** Whether expiries are TTLs, which have alarms and renewals, and ignore clock steps. Otherwise, they're dates. */
  readonly usesTtls: boolean
  /** Whether an entry may still grow once the map has used up its memory. */
  readonly growsWhenFull: boolean
  /** Whether the replica saves its entries to its store. */
  readonly syncsWithStore: boolean
  /** Whether the first copy waits for a replica that becomes unreachable before it has responded at all. */
  readonly awaitsSilentReplicas: boolean
  /** Whether to become ready with part of the map if its source is declared failed during the first copy. */
  readonly acceptsPartialCopy: boolean
  /** Whether `replicated` confirms writes even if every other replica is unreachable. */
  readonly confirmsWhenCutOff: boolean
}

export const sharedMapPolicy: MapPolicy = {
  order: () => 0,
  ordersTombstones: false,
  usesMarks: true,
  usesTtls: true,
  growsWhenFull: false,
  syncsWithStore: true,
  awaitsSilentReplicas: true,
  acceptsPartialCopy: false,
  confirmsWhenCutOff: false,
}
