import { GossipError } from '../lib/errors.js'
import type { Awaitable } from '../lib/awaited.js'
import { reasonOf } from '../lib/show.js'

/** One entity in a database. A store gives each field back exactly as it was saved. */
export interface StoreRow {
  readonly id: string
  /** A whole number from 1 to 2^53 - 1, which rises with each change of the row. */
  readonly version: number
  /** The state as JSON. `null` in a tombstone, which is the row of a deleted entity. */
  readonly state: string | null
  /** When the row next needs a process, for a timer or an event, as a whole number of Unix ms. `null` if it needs none. */
  readonly dueMs: number | null
  /** The library's own data as JSON: receipts of commands, timers and undelivered events. */
  readonly meta: string
}

/** A row to be saved, on the condition that no other process has changed it. */
export interface StoreWrite extends StoreRow {
  /** The version that the stored row must have. With 0, the row must not exist. */
  readonly expectedVersion: number
}

/**
 * A database for entities. One store serves all types of entities, and all processes must reach the same rows.
 *
 * A method may return a value, a promise, an Observable or a promise of one. The first value of an Observable counts.
 * `checkStore` of `grapevine-rx/testing` tests an implementation.
 *
 * @see docs/guides/entity-stores.md
 */
export interface Store {
  /** The rows that exist, tombstones included, in any order. It must see each earlier commit, so it cannot read from a replica. */
  load(type: string, ids: readonly string[]): Awaitable<readonly StoreRow[]>
  /**
   * Writes each row that has its `expectedVersion`, and gives the ids of the rows that it has committed. It must not have written the
   * others. The comparison and the write of a row are one atomic step. The rows have different ids, and need no common transaction.
   *
   * If it fails, the rows may have been written, unless the error is a {@link NotSavedError}.
   */
  save(type: string, writes: readonly StoreWrite[]): Awaitable<readonly string[]>
  /** Up to `limit` ids whose `dueMs` is at most `nowMs`, tombstones included, the earliest first. It runs each second, so it needs an index. */
  due(type: string, nowMs: number, limit: number): Awaitable<readonly string[]>
  /** The next `limit` ids after `afterId`, without tombstones, in a fixed order in which the empty string comes first. */
  list(type: string, afterId: string, limit: number): Awaitable<readonly string[]>
}

/** A store that keeps its rows in the table `grapevine_entities`. */
export interface SqlStore extends Store {
  /** Creates the table unless it exists. Several processes may call it at once. */
  createTable(): Promise<void>
}

/**
 * The `save` of a store fails with this error if it is certain that none of its rows was written, or will be. The callers then learn
 * that their commands were not applied.
 */
export class NotSavedError extends GossipError {
  readonly code = 'NOT_SAVED'

  /** @param cause The error of the database. */
  constructor(cause: unknown) {
    super(reasonOf(cause), { cause })
  }
}
