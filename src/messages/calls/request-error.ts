import { types } from 'node:util'
import { GossipError, type PeerName } from '../../index.js'
import { show } from '../../lib/show.js'

/** What a handler has thrown in another process. Its stack does not travel. */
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
   * - `GONE`: the peer has left, failed or restarted, is unknown, or cannot be reached.
   * - `HANDLER_FAILED`: the handler has thrown `cause`.
   * - `INVALID`: the request or the response fails validation or is too large, the response cannot travel, or the peer's messages have another format.
   * - `NO_HANDLER`: the peer does not answer this topic, or `requestAny` has found no available node that does.
   * - `OVERFLOW`: a queue had no room for the request, the response or a value of the stream.
   * - `TIMEOUT`: there was no response in time.
   */
  readonly code: 'GONE' | 'HANDLER_FAILED' | 'INVALID' | 'NO_HANDLER' | 'OVERFLOW' | 'TIMEOUT'
  /** The node that was asked, if there was one. */
  readonly peer: PeerName | undefined
  readonly topic: string
  /** Whether the handler has started. With `no` it never will, so any call is safe to repeat. */
  readonly hasRun: 'no' | 'perhaps' | 'yes'
  declare readonly cause?: RemoteError

  constructor(message: string, facts: Pick<RequestError, 'code' | 'peer' | 'topic' | 'hasRun'>, cause?: RemoteError) {
    super(message, cause && { cause })
    this.code = facts.code
    this.peer = facts.peer
    this.topic = facts.topic
    this.hasRun = facts.hasRun
  }
}

export const remoteErrorOf = (thrown: unknown): RemoteError => {
  const { name, message, code, data } = Object(thrown) as Partial<Record<keyof RemoteError, unknown>>
  return {
    name: typeof name === 'string' ? name : 'Error',
    message: typeof message === 'string' ? message : show(thrown),
    code: typeof code === 'string' || typeof code === 'number' ? code : undefined,
    data: types.isNativeError(thrown) || thrown instanceof Error ? data : thrown,
  }
}
