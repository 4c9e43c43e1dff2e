import type { Observable } from 'rxjs'
import type { Gossip, Namespace } from '../index.js'
import type { EntryTable } from './entry-table.js'

/** What all parts of one copy of a map share. */
export interface MapContext {
  readonly gossip: Gossip
  /** The name of the map, not that of the node. */
  readonly name: string
  /** The gossip keys of the map, and the clock and the scheduler of the node. Entries do not travel in these keys. */
  readonly space: Namespace
  /** The id of this copy as a holder, and as the writer of entries. It is random. */
  readonly id: number
  readonly table: EntryTable
  /** Emits when the copy closes, also to later subscribers. */
  readonly closed$: Observable<unknown>
}

export const spaceOf = (gossip: Gossip, name: string): Namespace => gossip.namespace(`shared-map:${name}`)
