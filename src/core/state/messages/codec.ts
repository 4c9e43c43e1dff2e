import type { Either } from 'fp-ts/lib/Either.js'
import type { Message, RefusalMessage } from './message.js'
import type { VersionRange } from './version.js'

/** Why something from the network is not a message that this node accepts. */
export interface WireError {
  readonly kind:
    | 'not-json'
    | 'wrong-shape'
    | 'out-of-bounds' // the message is too long
    | 'unknown-version' // the sender may speak a common protocol version as well, so keep the connection
    | 'unknown-type' // a type of message that a later release has added; skip it, and keep the connection
    | 'other-key' // encrypted with a key that this node does not have, or not encrypted where it must be
    | 'refused-key' // another node reports that it cannot decrypt this node's messages
    | 'not-admitted' // its sender may not take part, by its certificate or by the option `admit`
    | 'forged' // it does not decrypt: changed on the way, or made without the key
  /** The first error, for a log. It never contains the whole input. */
  readonly detail: string
  /** The refusal to send back, if the sender can correct the problem. */
  readonly refusal?: Pick<RefusalMessage, 'reason' | 'expected' | 'received'>
  /** For `unknown-version`: the versions that the sender speaks. */
  readonly versions?: VersionRange
}

/** A frame as it travels: one line of text, or the bytes of a record. */
export type Encoded = string | Uint8Array

/** Encodes and decodes messages. It never throws, and its text contains no newline. */
export interface Codec {
  readonly encode: (message: Message) => string
  /** Takes what `encode` returned, or the bytes of its text. A `Left` says what is wrong. */
  readonly decode: (data: Encoded) => Either<WireError, Message>
  /** The maximum size of an encoded message from any node, in bytes of UTF-8. */
  readonly maxMessageBytes: number
}
