import type { Observable } from 'rxjs'
import type { IdentityVerdict } from '../storage/identity.js'
import type { CommandQueue } from './client/command-queue.js'
import type { EntityRecord } from './runtime/record.js'
import type { FailureDetails } from './runtime/commands.js'
import type { StorageStatus } from './inspection/entity-status.js'
import type { Deregistration } from './cluster/registration.js'
import type { IdsPage } from './cluster/rpcs.js'
import type { DeadLetterStorage } from './runtime/outbox/dead-letter-storage.js'
import type { SystemCommand } from './runtime/system-commands.js'

/**
 * The part of entities that depends on their durable storage: how a call reaches an owner, and how a change is
 * committed. The database backend and the replicated backend share everything else.
 */
export interface Backend {
  /** With a store: emits once whether this node may use it. The process registers only afterwards. */
  readonly identity$?: Observable<IdentityVerdict>
  /** The queue of this process for the commands of an entity. */
  commandQueueOf(id: string): CommandQueue
  /**
   * A shortcut for an idempotent system command, which saves a queue and an RPC for each event. It emits the reply. If
   * this process is not the owner or fails to commit, it subscribes to `fallback$` instead.
   */
  sendLocally$?(id: string, command: SystemCommand, fallback$: Observable<unknown>): Observable<unknown>
  /**
   * The committed states of an entity as JSON, or `null` while it does not exist. The first has each command that was committed before
   * the subscription. The stream follows the entity from owner to owner, never goes back, and never ends.
   */
  states$(id: string): Observable<string | null>
  /** A shortcut to the first value of `states$`. It completes without a value if only the owner can answer. */
  readLocally$?(id: string): Observable<string | null>
  /** Each id is in exactly one of these lists. */
  readonly idLists: readonly IdList[]
  readonly deadLetters: DeadLetterStorage
  /** For the metrics. It covers only the entities that this process owns or polls. */
  readonly oldestDue: OldestDue
  /** Why calls fail at present, if the backend knows a cause other than a missing owner. */
  readonly outage?: (FailureDetails & { readonly cause: string }) | undefined
  /** For inspection: emits the entity once if this process is its owner or backup, and completes. It changes nothing. */
  held$(id: string): Observable<HeldEntity>
  /** Serves entities while it has a subscriber. Subscribe once the node knows the members. */
  work$(): Observable<unknown>
  /** The entities become ready only after this has completed. Subscribe once the node has heard from its peers. */
  warmUp$?(): Observable<never>
  /** Whether this process can exit without losing or delaying the entities that it has served. */
  readonly hasHandedOver: boolean
  /** Emits when `hasHandedOver` may have changed. */
  readonly changed$: Observable<unknown>
  /** Stops serving entities. The process can still call other owners. Idempotent. */
  retire(): void
  /** The value that replaces this process's registration after `retire`. */
  readonly deregistration: Deregistration
  /** Called last, whether or not the handover has completed. */
  end(): void
}

/** An entity as this process has it now, with changes that are not committed yet. */
export interface HeldEntity {
  readonly isServing: boolean
  readonly durableStorage: StorageStatus
  /** `undefined` if the store has not given a readable row. */
  readonly record: EntityRecord | undefined
}

/** Some of the ids, such as those of a shard. */
export interface IdList {
  /** Emits one page of the ids after `afterId`, and completes. It retries until it succeeds. Pass `''` for the first page. */
  ids$(afterId: string): Observable<IdsPage>
}

/** The earliest due times of a timer and of an event, in Unix ms, or `Infinity`. */
export interface OldestDue {
  readonly timerMs: number
  readonly eventMs: number
}

export const nothingDue: OldestDue = { timerMs: Infinity, eventMs: Infinity }
