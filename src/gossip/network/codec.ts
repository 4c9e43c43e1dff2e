import type { Either } from 'fp-ts/lib/Either.js'
import type { Encoded, WireError } from '../core/state/messages/codec.js'
import type { Message } from '../core/state/messages/message.js'

/** Encodes and decodes messages. It never throws, and its text contains no newline. */
export interface Codec {
  readonly encode: (message: Message) => string
  /** Takes what `encode` returned, or the bytes of its text. A `Left` says what is wrong. */
  readonly decode: (data: Encoded) => Either<WireError, Message>
  /** The maximum size of an encoded message from any node, in bytes of UTF-8. */
  readonly maxMessageBytes: number
}
