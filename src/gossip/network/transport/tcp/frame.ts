/**
 * All protocols on the TCP port send frames of two forms:
 *
 * - A line ends with a newline. Gossip and the protocol of npm `grapevine` 1.x send lines.
 * - A binary frame is the byte 0xe0, a length in 4 bytes (big-endian), and that many bytes. Channels send these.
 */

const newline = 0x0a

/** No JSON text and no TLS record starts with this byte. */
const binaryMark = 0xe0

export const binaryHeaderBytes = 5

export const isBinary = (frame: Buffer): boolean => frame[0] === binaryMark

export const binaryFrame = (parts: readonly Buffer[]): Buffer => {
  const frame = Buffer.concat([emptyHeader, ...parts])
  frame.writeUInt32BE(frame.length - binaryHeaderBytes, 1)
  return frame
}

const emptyHeader = Buffer.of(binaryMark, 0, 0, 0, 0)
const empty = Buffer.alloc(0)

/**
 * Splits a byte stream into frames. A frame includes its newline or header.
 *
 * An incomplete frame is copied into one buffer. Keeping its chunks would take 200 times the memory if each has one byte.
 */
export class FrameReader {
  /** Holds the incomplete frame in its first `pendingBytes`. */
  #buffer = empty
  /** The bytes since the end of the last frame. */
  pendingBytes = 0

  /** @param maxBytes The limit for a frame. It may change between two frames. */
  constructor(public maxBytes: number) {}

  /** Passes each complete frame to `onFrame` until that returns `false`. Returns `false` if a frame is too long. */
  read(chunk: Buffer, onFrame: (frame: Buffer) => boolean): boolean {
    for (let rest = chunk; rest.length > 0;) {
      const before = this.pendingBytes
      const bytes = before === 0 ? rest : this.#append(rest)
      const end = endOfFrame(bytes, before)
      if (end > this.maxBytes) return false
      if (end > bytes.length) {
        if (before === 0) this.#append(rest)
        break
      }
      this.#buffer = empty
      this.pendingBytes = 0
      if (!onFrame(bytes.subarray(0, end))) break
      // The next frames are parts of the chunk. As parts of `bytes` they would keep a large buffer alive.
      rest = rest.subarray(end - before)
    }
    return true
  }

  /** Returns all pending bytes. */
  #append(chunk: Buffer): Buffer {
    const bytes = this.pendingBytes + chunk.length
    if (bytes > this.#buffer.length) {
      // Doubling the buffer keeps the total cost of copying linear.
      const wider = Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(2 * this.#buffer.length, this.maxBytes)))
      this.#buffer.copy(wider, 0, 0, this.pendingBytes)
      this.#buffer = wider
    }
    chunk.copy(this.#buffer, this.pendingBytes)
    this.pendingBytes = bytes
    return this.#buffer.subarray(0, bytes)
  }
}

/** If the bytes do not show where the frame ends, it has at least one more. A line has no newline before `searched`. */
const endOfFrame = (bytes: Buffer, searched: number): number => {
  if (!isBinary(bytes)) {
    const end = bytes.indexOf(newline, searched)
    return (end === -1 ? bytes.length : end) + 1
  }
  return bytes.length < binaryHeaderBytes ? bytes.length + 1 : binaryHeaderBytes + bytes.readUInt32BE(1)
}
