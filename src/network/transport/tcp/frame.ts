import { type Either, left, right } from 'fp-ts/lib/Either.js'
import type { Encoded, WireError } from '../transport.js'

/** The nssocket event of all messages: a line is `["grapevine",<message>]`. */
const frameEvent = 'grapevine'

const prefix = `["${frameEvent}",`
const suffix = ']'

/** What a frame adds to its message, in bytes, the newline not counted. */
export const frameOverheadBytes = prefix.length + suffix.length

/** The first byte of a binary frame. No line and no TLS record starts with it. */
export const binaryMark = 0xe0

/** The mark, and the length in 4 bytes, big-endian. */
export const binaryHeaderBytes = 5

/** Frames a message: text becomes a line, and bytes follow their length. */
export const framed = (message: Encoded): string | Buffer => {
  if (typeof message === 'string') return `${frame(message)}\n`
  const bytes = Buffer.allocUnsafe(binaryHeaderBytes + message.length)
  bytes[0] = binaryMark
  bytes.writeUInt32BE(message.length, 1)
  bytes.set(message, binaryHeaderBytes)
  return bytes
}

/** Wraps JSON text as it is. nssocket would encode it a second time, as a string. */
export const frame = (text: string): string => prefix + text + suffix

/** Extracts the JSON text from a line without parsing it. So the sender cannot choose an nssocket event. */
export const unframe = (line: string): Either<WireError, string> =>
  line.startsWith(prefix) && line.endsWith(suffix) && line.length > frameOverheadBytes
    ? right(line.slice(prefix.length, -suffix.length))
    : left(notAFrame)

/** The error has no details, because finding them would cost more than sending the line. */
const notAFrame: WireError = { kind: 'wrong-shape', detail: `a line that is not ["${frameEvent}", message]` }
