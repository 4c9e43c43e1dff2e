import type { Either } from 'fp-ts/lib/Either.js'
import type { Encoded, WireError } from '../core/state/messages/frames.js'
import type { Message } from '../core/state/messages/message.js'

/** Encodes and decodes messages. Never throws, and encoded text never contains a newline. */
export interface Codec {
  readonly encode: (message: Message) => string
  /** Decodes the output of `encode`, as text or bytes. Returns a `Left` with the error if the input is invalid. */
  readonly decode: (data: Encoded) => Either<WireError, Message>
  /** The maximum size of an encoded message from any node, in UTF-8 bytes. */
  readonly maxMessageBytes: number
}
