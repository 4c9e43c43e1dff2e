import { types } from 'node:util'
import { GossipError, type PeerName, type RequestErrorCode } from '../../../gossip/index.js'
import { messageOf } from '../../../lib/show.js'

/** An error that user code has thrown in another process, without its stack. */
export interface RemoteError {
  readonly name: string
  readonly message: string
  readonly code?: string | number | undefined
  /** The property `data` of an `Error`. Any other thrown value arrives here whole. */
  readonly data?: unknown
}

/** Why a request has no response, or why a stream has ended early. */
export class RequestError extends GossipError {
  /**
   * - `INVALID_INPUT`: the value is too large, or fails validation by the schema of the receiver.
   * - `NO_HANDLER`: the receiver has no such topic, or `requestAny` has found no node that answers the topic.
   * - `HANDLER_FAILED`: the handler has thrown `cause`, or has returned an invalid result.
   * - `OVERLOADED`: a queue is full. Retry with backoff.
   * - `UNAVAILABLE`: the peer has left, has failed or cannot be reached.
   * - `INCOMPATIBLE`: the response fails validation, or the peer uses another version of the message format.
   * - `TIMEOUT`: no response has arrived in time.
   */
  readonly code: RequestErrorCode
  /** `true` if a retry cannot make the call take effect twice. It does not say whether a retry will succeed. */
  readonly isRetrySafe: boolean
  /** The node that was asked, if there was one. */
  readonly peer: PeerName | undefined
  readonly topic: string
  declare readonly cause?: RemoteError

  constructor(
    message: string,
    facts: Pick<RequestError, 'code' | 'peer' | 'topic' | 'isRetrySafe'>,
    cause?: RemoteError,
  ) {
    super(message, cause && { cause })
    this.code = facts.code
    this.isRetrySafe = facts.isRetrySafe
    this.peer = facts.peer
    this.topic = facts.topic
  }
}

export const remoteErrorOf = (thrown: unknown): RemoteError => {
  const { name, message, code, data } = Object(thrown) as Partial<Record<keyof RemoteError, unknown>>
  return {
    name: typeof name === 'string' ? name : 'Error',
    message: typeof message === 'string' ? message : messageOf(thrown),
    code: typeof code === 'string' || typeof code === 'number' ? code : undefined,
    data: types.isNativeError(thrown) || thrown instanceof Error ? data : thrown,
  }
}
