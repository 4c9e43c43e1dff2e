import { type Either, left, right } from 'fp-ts/lib/Either.js'
import type { Encoded, WireError } from '../port.js'

/** The name under which our messages travel: a line is `["grapevine",<message>]`. */
const frameEvent = 'grapevine'

const prefix = `["${frameEvent}",`
const suffix = ']'

/** What a frame adds to its message, in bytes, the newline not counted. */
export const frameOverheadBytes = prefix.length + suffix.length

/** The first byte of a frame of bytes. No line starts with it, and no TLS record. */
export const binaryMark = 0xe0

/** The mark, and the length in 4 bytes, big-endian. */
export const binaryHeaderBytes = 5

/** What travels over a connection for an encoded message: a line, or bytes behind their length. */
export const framed = (message: Encoded): string | Buffer => {
  if (typeof message === 'string') return `${frame(message)}\n`
  const bytes = Buffer.allocUnsafe(binaryHeaderBytes + message.length)
  bytes[0] = binaryMark
  bytes.writeUInt32BE(message.length, 1)
  bytes.set(message, binaryHeaderBytes)
  return bytes
}

/** Puts encoded text into a frame as it is; nssocket's own way would encode it a second time, as a string. */
export const frame = (text: string): string => prefix + text + suffix

/**
 * Takes the text out of a line. Only the outermost layer is looked at: the text is parsed once, by the codec, and
 * nothing in it can name an event or reach nssocket's dispatch.
 */
export const unframe = (line: string): Either<WireError, string> =>
  line.startsWith(prefix) && line.endsWith(suffix) && line.length > frameOverheadBytes
    ? right(line.slice(prefix.length, -suffix.length))
    : left(notAFrame)

/** Always the same: to find out what is wrong with a line would cost more than it took to send it. */
const notAFrame: WireError = { kind: 'wrong-shape', detail: `a line that is not ["${frameEvent}", message]` }
