import type { SchemaIssue } from '../../gossip/for-features.js'
import type { Json } from '../../gossip/index.js'
import { CallError, type CallErrorCode, type RemoteError } from '../../lib/call-error.js'

/**
 * A command throws this to refuse. Nothing changes, nothing is reported, and `dispatch` rejects with an equal `Refusal`.
 * A retry with the same `idempotencyKey` gets the same refusal.
 * An event handler throws it to give its event up without a retry. The event becomes a dead letter.
 *
 * @example throw new Refusal('FULL', 'the room is full')
 * @experimental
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

/** Why a call to an entity has failed. With each code except `OUTCOME_UNKNOWN`, the call has changed nothing. @experimental */
export class EntityError extends CallError<Exclude<CallErrorCode, 'INCOMPATIBLE' | 'TIMEOUT'>> {
  /** The entity of the call. `undefined` for `ids`. */
  readonly id: string | undefined
  /** For `INVALID_INPUT`: the first 100 issues that a Standard Schema has found, or else one issue with the reason. Otherwise empty. */
  readonly issues: readonly SchemaIssue[]

  constructor(
    message: string,
    facts: Pick<EntityError, 'code' | 'id' | 'isRetrySafe' | 'issues'>,
    cause?: RemoteError,
  ) {
    super(message, facts, cause)
    this.id = facts.id
    this.issues = facts.issues
  }
}
