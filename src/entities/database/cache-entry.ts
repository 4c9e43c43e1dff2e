import type { StoreFailure, Submission, SubmitResponse } from './rpcs.js'
import type { Row } from './row.js'

/** What a process keeps of an entity that it serves. It is only a cache and a queue: the row in the store is the truth. */
export interface CacheEntry {
  readonly id: string
  /** The row as this process has last seen it. Another process may have changed it since. */
  row: Row | undefined
  /** The requests for the next turn. */
  requests: TurnRequest[]
  /** The method of the store that has failed for it, and has not succeeded since. Its row may be the cause, so it gets turns of its own. */
  suspectIn: 'load' | 'save' | undefined
  /** Whether it has had a command. Only then is its row worth caching, because each look loads it anyway. */
  hasHadCommand: boolean
  /** The key of the last event that this process has delivered, until the row has lost that event. */
  deliveredKey: string | undefined
  /** The last committed state, which all subscribers have. */
  publishedState: string | null
  /** When a turn was last asked for, or an event was delivered, by the scheduler. */
  usedMs: number
}

export const newCacheEntry = (id: string): CacheEntry => ({
  id,
  row: undefined,
  requests: [],
  suspectIn: undefined,
  hasHadCommand: false,
  deliveredKey: undefined,
  publishedState: null,
  usedMs: 0,
})

/** A request for a turn. Without a batch it is a look: the turn confirms the row, after its due timers. */
export interface TurnRequest {
  readonly batch: Submission | undefined
  /** Is called once. */
  readonly respond: (response: TurnResponse) => void
  /** By the scheduler. */
  readonly sinceMs: number
  conflicts: number
}

export type TurnResponse = SubmitResponse | ReadResponse

export type ReadResponse = { readonly kind: 'read'; readonly wasDue: boolean } | StoreFailure
