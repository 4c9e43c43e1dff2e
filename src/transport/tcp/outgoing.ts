import type { Message } from '../../core/messages/message.js'
import type { Codec, Encoded } from '../port.js'

/** Encodes a message unless it is too long. The receiver would close the connection because of it, and lose other messages. */
export const outgoing = (
  codec: Codec,
  message: Message,
): { readonly encoded: Encoded } | { readonly problem: string } => {
  const encoded = codec.encode(message)
  const bytes = Buffer.byteLength(encoded)
  return bytes > codec.maxMessageBytes
    ? { problem: `a message of ${bytes} bytes is not sent; ${codec.maxMessageBytes} are allowed` }
    : { encoded }
}
