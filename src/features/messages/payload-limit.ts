import { type PeerName, ValueError } from '../../gossip/index.js'
import { type Replacer, stringifyWithin, TooLargeError } from '../../lib/pure/byte-budget.js'
import { show } from '../../lib/show.js'
import { RequestError } from './calls/request-error.js'

export const defaultMaxPayloadBytes = 8 * 1024 * 1024

/** Returns the error for a value that exceeds `maxPayloadBytes`. */
export const payloadRefusal = (cause: TooLargeError): ValueError =>
  new ValueError(
    `payload is too large (at least ${cause.bytes} bytes, limit ${cause.maxBytes}); send less data or raise "maxPayloadBytes"`,
    { cause },
  )

export const isPayloadRefusal = (error: unknown): error is ValueError =>
  error instanceof ValueError && error.cause instanceof TooLargeError

/** Like `JSON.stringify`, but throws a `ValueError` as soon as the result can't fit in a message. */
export const stringifyPayload = (value: unknown, maxBytes = defaultMaxPayloadBytes, replacer?: Replacer): string => {
  try {
    return stringifyWithin(value, maxBytes, replacer)
  } catch (cause) {
    throw cause instanceof TooLargeError ? payloadRefusal(cause) : cause
  }
}

/** Converts a value for a call. If `convert` finds it too large, throws the error that the call would fail with. */
export const convertForCall = <T>(peer: PeerName | undefined, topic: string, convert: () => T): T => {
  try {
    return convert()
  } catch (cause) {
    if (!isPayloadRefusal(cause)) throw cause
    const facts = { code: 'INVALID_INPUT', peer, topic, isRetrySafe: true } as const
    throw new RequestError(`the call ${show(topic)} failed: ${cause.message}`, facts)
  }
}
