import type { Observable } from 'rxjs'
import type { ConfigError } from '../../../gossip/index.js'

/** How long to batch changes before saving, unless a caller is waiting for them. */
export const saveDelayMs = 500
/**
 * How long a closing replica waits for a save when another replica will keep the entries. This stops a storage outage
 * from blocking a deploy.
 */
export const handoverSaveMs = 5000

/** Persists a map's entries across a full cluster restart. Implemented by `MapFile` and `StoreSync`. */
export interface DurableStorage {
  /** Whether all of this replica's entries are known to be saved. */
  readonly isSaved: boolean
  /** Why a save is still pending. Used in error messages. */
  readonly problem: string
  /** Emits the reason if the replica must close because the storage is in use. `load$` then never completes. */
  readonly refused$?: Observable<ConfigError>
  /** Subscribe after closing. Completes once another replica can use the storage, unless a last save is pending. */
  readonly released$?: Observable<unknown>
  /** Whether it holds the whole map as of some time, rather than part of a first copy. Only a file knows this. */
  readonly hasFullCopy?: boolean
  /** Records that the replica has finished its first copy. */
  noteFullCopy?(): void
  /** Loads stored entries. Completes when the replica can start comparing with its peers. */
  load$(): Observable<unknown>
  /** Emits once all our writes so far are durable. May error if a save fails. */
  saveOwnWrites$(): Observable<unknown>
  /** Saves all entries, no matter which node wrote them, then completes. Never errors. */
  saveAll$(): Observable<unknown>
}
