import { type Either, isLeft, left } from 'fp-ts/lib/Either.js'
import type { Message } from '../../core/protocol/message.js'
import type { Codec, Encoded, WireError } from './transport.js'

/** Decodes received data. A codec must not throw; if one does, the message counts as invalid. */
export const decodeReceived = (codec: Codec, received: Either<WireError, Encoded>): Either<WireError, Message> => {
  try {
    return isLeft(received) ? received : codec.decode(received.right)
  } catch (error) {
    return left({ kind: 'wrong-shape', detail: `the codec failed: ${String(error)}` })
  }
}
