import { GossipError } from '../index.js'
import { show } from '../lib/show.js'
import type { RemoteError } from '../messages/index.js'

/** Why a command has no reply. With each code but `OUTCOME_UNKNOWN`, the command has changed nothing. */
export class EntityError extends GossipError {
  declare readonly cause?: RemoteError

  constructor(
    /**
     * - `INVALID_COMMAND`: the command fails validation, is not JSON, or is too large.
     * - `REDUCER_FAILED`: the reducer has thrown `cause`.
     * - `INVALID_OUTCOME`: the new state or the reply is not JSON, or is too large.
     * - `LOAD_FAILED`: `load` has thrown `cause`, or has not answered in time.
     * - `OUTCOME_UNKNOWN`: no confirmation has arrived in time. The command may have been applied, or may still be.
     * - `CLOSED`: the entities of this node were closed before the call.
     */
    readonly code:
      'INVALID_COMMAND' | 'REDUCER_FAILED' | 'INVALID_OUTCOME' | 'LOAD_FAILED' | 'OUTCOME_UNKNOWN' | 'CLOSED',
    readonly id: string,
    cause: RemoteError | string,
  ) {
    const isText = typeof cause === 'string'
    super(`the command for ${show(id)} failed: ${isText ? cause : cause.message}`, isText ? undefined : { cause })
  }
}
