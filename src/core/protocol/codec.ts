import type { Either } from 'fp-ts/lib/Either.js'
import type { DigestMessage, Message, RefusalMessage } from './message.js'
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
    | 'possible-replay' // it arrived before, or is not for this generation; healthy peers cause this too, so keep the connection
  /** The first error, for a log. It never contains the whole input. */
  readonly detail: string
  /** The refusal to send back, if the sender can correct the problem. */
  readonly refusal?: Pick<RefusalMessage, 'reason' | 'expected' | 'received'>
  /** For `unknown-version`: the versions that the sender speaks. */
  readonly versions?: VersionRange
  /** Set if the message starts a handshake. */
  readonly misaddressed?: MisaddressedDigest
}

/** An authentic digest that is not for this generation. It is a recording, or its sender does not know this generation yet. */
export interface MisaddressedDigest {
  readonly digest: DigestMessage
  /** When it was sent, by the sender's wall clock. */
  readonly sentWallMs: number
}

/** A message as it travels: one line of text, or the bytes of an encrypted one. */
export type Encoded = string | Uint8Array

/** Encodes and decodes messages. It never throws, and its text contains no newline. */
export interface Codec {
  /** Uses the current keys of the node. So a transport calls it when the message can leave, after any lookup or handshake. */
  readonly encode: (message: Message) => Encoded
  /** Takes what `encode` returned, or the bytes of its text. A `Left` says what is wrong. */
  readonly decode: (data: Encoded) => Either<WireError, Message>
  /** The maximum size of an encoded message from any node. Text counts as UTF-8. */
  readonly maxMessageBytes: number
  /** The size up to which this node fills its own messages, if that is less. Only a peer's large entry makes one longer. */
  readonly packedBytes?: number | undefined
}

/** A codec without encryption: its messages are one line of JSON each. */
export interface TextCodec extends Codec {
  readonly encode: (message: Message) => string
}

/** Whether a message is the second step of a handshake. The exchange continues after it, unlike after other refusals. */
export const isHandshakeRefusal = (message: Message): message is RefusalMessage & { readonly reason: 'receiver' } =>
  message.type === 'refusal' && message.reason === 'receiver'
