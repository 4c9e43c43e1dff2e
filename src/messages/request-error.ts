import { GossipError } from '../index.js'

/** Why a request has no answer. */
export class RequestError extends GossipError {
  /**
   * - `GONE`: the peer is not alive, or the connection to it broke. It may have done what it was asked to.
   * - `REFUSED`: the peer does not answer this topic, its answer failed, or its queue is full.
   * - `TIMEOUT`: there was no answer in time.
   */
  constructor(
    readonly code: 'GONE' | 'REFUSED' | 'TIMEOUT',
    message: string,
  ) {
    super(message)
  }
}
