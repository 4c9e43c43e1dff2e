import type { Observable } from 'rxjs'
import type { Gossip, Namespace } from '../../gossip/index.js'
import type { EntryTable } from './table/entry-table.js'

/** The state that all parts of a replica share. */
export interface MapContext {
  readonly gossip: Gossip
  /** The name of the map, not that of the node. */
  readonly name: string
  /** The gossip keys of the map, and the clock and the scheduler of the node. Entries do not travel in these keys. */
  readonly namespace: Namespace
  /** The random id of this replica. It is also the `writerId` of its entries. */
  readonly id: number
  readonly table: EntryTable
  /** Emits when the replica closes, also to later subscribers. */
  readonly closed$: Observable<unknown>
}

export const mapNamespaceOf = (gossip: Gossip, name: string): Namespace => gossip.namespace(`shared-map:${name}`)
