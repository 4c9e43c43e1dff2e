import { GossipError, type Json } from '../index.js'
import type { RemoteError } from '../messages/index.js'

/**
 * A command throws this to refuse. Nothing changes, nothing is reported, and `dispatch` rejects with an equal `Refusal`.
 *
 * @example throw new Refusal('FULL', 'the room is full')
 */
export class Refusal extends Error {
  override readonly name = 'Refusal'

  constructor(
    /** The application's own name for the reason. */
    readonly code: string,
    message = code,
    /** Details for the caller. */
    readonly data?: Json,
  ) {
    super(message)
  }
}

/** Why a call has no result. With each code but `OUTCOME_UNKNOWN`, the call has changed nothing. */
export class EntityError extends GossipError {
  /**
   * - `INVALID_ID`: the id is empty, too long, or not plain text.
   * - `INVALID_INPUT`: the input fails validation, is not JSON, or is too large.
   * - `UNKNOWN_COMMAND`: the release of this node, or of the owner, has no command with this name.
   * - `COMMAND_FAILED`: the command has a bug. It has thrown `cause`, or returned an invalid outcome. The owner reports `entities-bug`.
   * - `MIGRATION_FAILED`: `migrate` has thrown `cause`, or returned something that is not JSON.
   * - `BACKLOG`: too many commands wait before this one, or too many timers or events of the entity do.
   * - `UNAVAILABLE`: no owner has taken the call within `timeoutMs`.
   * - `STORE_FAILED`: the store is down or too slow, or it rejects the row of the entity.
   * - `OUTCOME_UNKNOWN`: no confirmation has arrived in time, or two owners have failed while they had the command. The
   *   command may have been applied, or may still be.
   * - `CLOSED`: the entities of this node were closed before the command was sent.
   */
  readonly code:
    | 'INVALID_ID'
    | 'INVALID_INPUT'
    | 'UNKNOWN_COMMAND'
    | 'COMMAND_FAILED'
    | 'MIGRATION_FAILED'
    | 'BACKLOG'
    | 'UNAVAILABLE'
    | 'STORE_FAILED'
    | 'OUTCOME_UNKNOWN'
    | 'CLOSED'
  /** The entity of the call. `undefined` for `ids`. */
  readonly id: string | undefined
  declare readonly cause?: RemoteError

  constructor(message: string, facts: Pick<EntityError, 'code' | 'id'>, cause?: RemoteError) {
    super(message, cause && { cause })
    this.code = facts.code
    this.id = facts.id
  }
}
