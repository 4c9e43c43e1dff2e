import * as E from 'fp-ts/lib/Either.js'
import type { Encoded, TextCodec, WireError } from '../../core/protocol/codec.js'
import type { Message } from '../../core/protocol/message.js'
import type { WireBounds } from './bounds.js'
import { isCount } from './codecs/count.js'
import { describe, firstError } from './codecs/fault.js'
import { fitsBytes } from './codecs/text.js'
import { messageCodec } from './messages/message.js'
import { flatten } from './messages/envelope.js'
import { protocolVersion } from '../../core/protocol/protocol-version.js'

/**
 * Encodes each message as one JSON object, with the protocol version first. `decode` never throws, and refuses everything beyond `bounds`.
 *
 * @example
 * const codec = jsonCodec(bounds)
 * codec.decode('{"v":2,"t":"digest"}') // left({ kind: 'unknown-version', detail: 'protocol version 2, this node speaks 1' })
 */
export const jsonCodec = (bounds: WireBounds): TextCodec => {
  const { maxMessageBytes } = bounds
  const messages = messageCodec(bounds)

  const decode = (data: Encoded): E.Either<WireError, Message> => {
    const text = typeof data === 'string' ? data : textOf(data)
    if (!fitsBytes(text, maxMessageBytes)) {
      return E.left({ kind: 'out-of-bounds', detail: `a message of more than ${maxMessageBytes} bytes` })
    }
    const parsed = parse(text)
    if (E.isLeft(parsed)) return parsed
    const version = versionFault(parsed.right)
    return version === undefined ? E.mapLeft(firstError)(messages.decode(parsed.right)) : E.left(version)
  }

  return { encode: (message) => flatten(messages.encode(message)), decode, maxMessageBytes }
}

const textOf = ({ buffer, byteOffset, byteLength }: Uint8Array): string =>
  Buffer.from(buffer, byteOffset, byteLength).toString()

/** The message of JSON.parse would quote the input, so it is replaced. */
const parse = (text: string): E.Either<WireError, unknown> => {
  try {
    return E.right(JSON.parse(text) as unknown)
  } catch {
    return E.left({ kind: 'not-json', detail: `${text.length} characters that are not JSON` })
  }
}

/** Refuses other versions of the protocol without reading further. Only a refusal has the same form in all of them. */
const versionFault = (message: unknown): WireError | undefined => {
  if (typeof message !== 'object' || message === null || !('v' in message)) return undefined
  const { v } = message
  if (v === protocolVersion || ('t' in message && message.t === 'refusal')) return undefined
  return isCount(v)
    ? { kind: 'unknown-version', detail: `protocol version ${v}, this node speaks ${protocolVersion}` }
    : { kind: 'wrong-shape', detail: `v: expected a protocol version, got ${describe(v)}` }
}
