import type { Observable } from 'rxjs'
import { GossipError, type PeerName, type Schema } from '../index.js'
import { show } from '../lib/show.js'
import type { RemoteError } from '../messages/index.js'

/** What a command does. Without `state`, the entity stays as it is. Both are JSON of at most 1 MiB. */
export interface Outcome<S, R> {
  readonly state?: S
  readonly reply?: R
}

/** The third argument of a reducer. */
export interface CommandContext {
  readonly id: string
  /** The wall clock of the owner, in Unix ms. */
  readonly nowMs: number
}

/** How the entities of one type behave. */
export interface EntitiesOptions<S, C, R> {
  /** The state of an entity before its first command. */
  readonly initial: S
  /** Applies a command on the owner. It must be synchronous and have no side effects. It gets a copy of the state. */
  readonly reduce: (state: S, command: C, context: CommandContext) => Outcome<S, R>
  /** What a command must be: an io-ts codec or a Standard Schema validator. The caller and the owner check it. */
  readonly schema?: Schema[string] | undefined
  /** This node holds entities only if it has this role. It can dispatch in any case. By default, all nodes except tools hold them. */
  readonly role?: string | undefined
  /** An entity without a command for this long is deleted, unless it has a subscriber. By default, entities stay. */
  readonly idleMs?: number | undefined
  /** How long `dispatch` waits, at most 5 minutes. Default `30_000`. */
  readonly timeoutMs?: number | undefined
  /**
   * How long entities wait for missing processes that may hold a newer state, before they go on without them. A partition that lasts
   * longer can cause a conflict. Default `60_000`.
   */
  readonly patienceMs?: number | undefined
  /** With `false`, `dispatch` resolves before the backup has the result, so a fault can lose the last commands. Default `true`. */
  readonly waitForBackup?: boolean | undefined
}

/**
 * The entities of one type. Each confirmed command is applied once, and all nodes see one order of the commands of an entity.
 *
 * That ends when both copies of an entity are lost, or a partition outlasts `patienceMs`. `diagnostics$` of the node reports both.
 */
export interface Entities<S, C, R = void> extends AsyncDisposable {
  /**
   * Applies a command on the owner of an entity, and resolves with the reply once the backup holds the result. A lone node confirms
   * alone. While the entity moves, the command waits. The commands of one node for one entity keep their order.
   *
   * Rejects with an {@link EntityError}.
   *
   * @example const seats = await rooms.dispatch('lobby', { kind: 'enter', user })
   */
  dispatch(id: string, command: C): Promise<R>
  /**
   * The confirmed state of an entity, and then its changes, on any node. It continues when the entity moves. It may skip states, and
   * never goes back unless a loss was reported. Completes on `close`.
   */
  state$(id: string): Observable<S>
  /** The node to which this node sends the commands for an entity. `undefined` while it knows none that can hold entities. */
  owner(id: string): PeerName | undefined
  /** Resolves when the node has joined. Rejects with a `LifecycleError` if it stops before. */
  ready(): Promise<void>
  /** Hands this node's entities over as `gossip.leave()` does, for at most `timeoutMs`, and closes. Idempotent. */
  close(): Promise<void>
}

/** Why a command has no reply. With each code but `OUTCOME_UNKNOWN`, the command has changed nothing. */
export class EntityError extends GossipError {
  declare readonly cause?: RemoteError

  constructor(
    /**
     * - `INVALID_COMMAND`: the command fails validation, is not JSON, or is too large.
     * - `REDUCER_FAILED`: the reducer has thrown `cause`.
     * - `INVALID_OUTCOME`: the new state or the reply is not JSON, or is too large.
     * - `BACKLOG`: so many commands wait before this one that it could not be sent in time.
     * - `UNAVAILABLE`: no owner has taken the command within `timeoutMs`.
     * - `OUTCOME_UNKNOWN`: no confirmation has arrived in time, or two owners have failed while they had the command. The
     *   command may have been applied, or may still be.
     * - `CLOSED`: the entities of this node were closed before the command was sent.
     */
    readonly code:
      | 'INVALID_COMMAND'
      | 'REDUCER_FAILED'
      | 'INVALID_OUTCOME'
      | 'BACKLOG'
      | 'UNAVAILABLE'
      | 'OUTCOME_UNKNOWN'
      | 'CLOSED',
    readonly id: string,
    cause: RemoteError | string,
  ) {
    const isText = typeof cause === 'string'
    super(`the command for ${show(id)} failed: ${isText ? cause : cause.message}`, isText ? undefined : { cause })
  }
}
