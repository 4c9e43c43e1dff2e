import { ValueError } from '../../gossip/index.js'
import { type Replacer, stringifyWithin, TooLargeError } from '../../lib/pure/byte-budget.js'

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
