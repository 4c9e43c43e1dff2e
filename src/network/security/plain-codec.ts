import { left } from 'fp-ts/lib/Either.js'
import type { Codec, Encoded, WireError } from '../../core/protocol/codec.js'
import { keyIdBytes } from './key.js'
import { plain } from './keyring.js'
import { readKeyRefusal, refusalMark, writeKeyRefusal } from './key-refusal.js'
import { sealedMark } from './sealed-frame.js'

/** The codec of a node without keys. It refuses encrypted messages with the reason, and reads the refusals of other nodes. */
export const plainCodec = (json: Codec): Codec => ({
  maxMessageBytes: json.maxMessageBytes,
  encode: (message) =>
    // Stryker disable next-line ConditionalExpression: only refusals have a reason, so the first test only narrows the type
    message.type === 'refusal' && message.reason === 'key' ? writeKeyRefusal(message) : json.encode(message),
  decode: (data) => {
    const bytes = binary(data)
    if (bytes === undefined) return json.decode(data)
    if (bytes[0] === refusalMark) return left(refusedKey(bytes))
    const received = bytes.toString('hex', 1, 1 + keyIdBytes)
    const detail = `a message that is encrypted with the key ${received}, and this node has no "encryptionKeys"`
    return left(otherKey(detail, plain, received))
  },
})

const binaryMarks: readonly unknown[] = [sealedMark, refusalMark]

/** The bytes of an encrypted message or a key refusal; `undefined` for text. */
export const binary = (data: Encoded): Buffer | undefined => {
  // Stryker disable next-line ConditionalExpression,StringLiteral: no character equals a mark, so `typeof` only narrows the type
  if (typeof data === 'string' || !binaryMarks.includes(data[0])) return undefined
  return Buffer.isBuffer(data) ? data : Buffer.from(data.buffer, data.byteOffset, data.byteLength)
}

/** This node cannot or must not read a message, and its sender is told why. */
export const otherKey = (detail: string, expected: string, received: string): WireError => ({
  kind: 'other-key',
  detail,
  refusal: { reason: 'key', expected, received },
})

/** Another node could not read a message of this one. */
export const refusedKey = (bytes: Buffer): WireError => {
  const refusal = readKeyRefusal(bytes)
  if (refusal === undefined) return { kind: 'wrong-shape', detail: `${bytes.length} bytes that are not a refusal` }
  const { expected, received } = refusal
  return { kind: 'refused-key', detail: `this node uses ${described(received)}, that one ${described(expected)}` }
}

const described = (id: string): string => (id === plain ? 'no key' : `the key ${id}`)
