import { types } from 'node:util'
import type { PeerName } from '../../../gossip/index.js'
import { CallError, type RemoteError, type RequestErrorCode } from '../../../lib/call-error.js'
import { messageOf } from '../../../lib/show.js'

/** Why a request has no response, or why a stream has ended early. {@link CallError} explains the codes. */
export class RequestError extends CallError<RequestErrorCode> {
  /** The node that was asked, if there was one. */
  readonly peer: PeerName | undefined
  readonly topic: string

  constructor(
    message: string,
    facts: Pick<RequestError, 'code' | 'peer' | 'topic' | 'isRetrySafe'>,
    cause?: RemoteError,
  ) {
    super(message, facts, cause)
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
