import type { Observable } from 'rxjs'

/** Changes are collected for this long before a save, unless a caller waits for them. */
export const saveDelayMs = 500
/** How long a closing replica waits for a save if another replica keeps the entries. An outage must not block a deploy. */
export const handoverSaveMs = 5000

/** Keeps the entries of a map while no process runs. `MapFile` and `StoreSync` implement it. */
export interface DurableStorage {
  /** Whether the storage is known to have all entries of this replica. */
  readonly isSaved: boolean
  /** Explains why a save is still outstanding, for an error message. */
  readonly problem: string
  /** Completes when the replica may begin to compare its entries with its peers. */
  load$(): Observable<unknown>
  /** Emits once, when the writes that this node has made so far are durable. It may error if a save fails. */
  saveOwnWrites$(): Observable<unknown>
  /** Saves all entries of this replica, whichever node has written them, and completes. It never errors. */
  saveAll$(): Observable<unknown>
}
