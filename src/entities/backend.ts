import type { Observable } from 'rxjs'
import type { CommandQueue } from './client/command-queue.js'
import type { EntityRecord } from './runtime/record.js'
import type { Failure } from './runtime/commands.js'
import type { DurableStorage } from './inspection/entity-status.js'
import type { Deregistration } from './cluster/registration.js'
import type { IdsPage } from './cluster/rpcs.js'

/**
 * What differs between entities with a backup and entities with a store: where a call goes, and how a change is committed. Both backends
 * share the caller's queue, the running of commands and timers, the delivery of events, and the subscribers of states.
 */
export interface Backend {
  /** The queue of this process for the commands of an entity. */
  commandQueueOf(id: string): CommandQueue
  /**
   * The committed states of an entity as JSON, or `null` while it does not exist. The first has each command that was committed before
   * the subscription. The stream follows the entity from owner to owner, never goes back, and never ends.
   */
  states$(id: string): Observable<string | null>
  /** Together, these lists have each id once. */
  readonly idLists: readonly IdList[]
  /** Why calls fail at present, if the backend knows a cause other than a missing owner. */
  readonly outage?: (Failure & { readonly cause: string }) | undefined
  /** For a look-up: emits the entity once if this process is one of its holders, and completes. It changes nothing. */
  held$(id: string): Observable<HeldEntity>
  /** Serves entities while it has a subscriber. Subscribe once the node knows the members. */
  work$(): Observable<unknown>
  /** Whether this process may end without harm to the entities that it has served. */
  readonly hasHandedOver: boolean
  /** Emits when `hasHandedOver` may have changed. */
  readonly changed$: Observable<unknown>
  /** The process serves no more. Its own calls go on. Idempotent. */
  retire(): void
  /** What the process tells its peers when it has retired. */
  readonly deregistration: Deregistration
  /** The entities of this node end, with or without a handover. */
  end(): void
}

/** An entity as this process has it now, with changes that are not committed yet. */
export interface HeldEntity {
  readonly isServing: boolean
  readonly secondCopy: DurableStorage
  /** `undefined` if the store has not given a readable row. */
  readonly record: EntityRecord | undefined
}

/** Some of the ids, such as those of a shard. */
export interface IdList {
  /** Emits the ids that follow one, or the first of them, and completes. It tries until it succeeds. The first page follows `''`. */
  ids$(afterId: string): Observable<IdsPage>
}
