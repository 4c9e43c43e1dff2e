import { GossipError } from './errors.js'

/** An error that user code has thrown in another process, without its stack. */
export interface RemoteError {
  readonly name: string
  readonly message: string
  readonly code?: string | number | undefined
  /** The property `data` of an `Error`. Any other thrown value arrives here whole. */
  readonly data?: unknown
}

export type RequestErrorCode =
  'INVALID_INPUT' | 'NO_HANDLER' | 'HANDLER_FAILED' | 'OVERLOADED' | 'UNAVAILABLE' | 'INCOMPATIBLE' | 'TIMEOUT'

/** The codes of a {@link CallError}. */
export type CallErrorCode =
  | RequestErrorCode
  | 'OUTCOME_UNKNOWN'
  | 'MIGRATION_FAILED'
  | 'STORE_FAILED'
  | 'KEY_REUSED'
  | 'REPLY_DROPPED'
  | 'ABORTED'
  | 'CLOSED'

/** A call to another process has failed. This is the base class of `RequestError` and `EntityError`. */
export abstract class CallError<Code extends CallErrorCode = CallErrorCode> extends GossipError {
  /**
   * - `INVALID_INPUT`: an argument fails validation, cannot be serialized, or is too large.
   * - `NO_HANDLER`: the receiver has no such topic or command, or `requestAny` has found no node that answers the topic.
   * - `HANDLER_FAILED`: the handler of the request or command has thrown `cause`, or has returned an invalid result.
   * - `OVERLOADED`: a queue is full. Retry with backoff.
   * - `UNAVAILABLE`: the peer has left, failed or cannot be reached, or no owner has accepted the call in time.
   *
   * Only for requests:
   * - `INCOMPATIBLE`: the response fails validation, or the peer uses another version of the message format.
   * - `TIMEOUT`: no response has arrived in time.
   *
   * Only for entities:
   * - `OUTCOME_UNKNOWN`: the call has ended after the command was sent. The command may have been committed, or may still be.
   * - `MIGRATION_FAILED`: `migrate` has thrown `cause`, or has returned a value that is not JSON.
   * - `STORE_FAILED`: the store is down or too slow, or it rejects the entity's row.
   * - `KEY_REUSED`: the idempotency key was used before with another command or input.
   * - `REPLY_DROPPED`: an earlier call with this idempotency key was committed, but the entity had no room to keep its reply.
   * - `ABORTED`: the caller's signal was aborted before the command was sent.
   * - `CLOSED`: the entities of this node were closed before the command was sent.
   */
  readonly code: Code
  /** `true` if a retry cannot make the call take effect twice. It does not say whether a retry will succeed. */
  readonly isRetrySafe: boolean
  declare readonly cause?: RemoteError

  constructor(message: string, facts: Pick<CallError<Code>, 'code' | 'isRetrySafe'>, cause?: RemoteError) {
    super(message, cause && { cause })
    this.code = facts.code
    this.isRetrySafe = facts.isRetrySafe
  }
}
