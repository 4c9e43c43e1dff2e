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

/** Joins the parts to one binary frame. */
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
  #pendingBytes = 0

  /** @param maxBytes The limit for a frame. It may change between two frames. */
  constructor(public maxBytes: number) {}

  /** Bytes since the end of the last frame: 0 between frames. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** Passes each complete frame to `onFrame` until that returns `false`. Returns `false` if a frame is too long. */
  read(chunk: Buffer, onFrame: (frame: Buffer) => boolean): boolean {
    let start = 0
    while (start < chunk.length) {
      const end = this.#endIn(chunk, start)
      if (this.#pendingBytes + end - start > this.maxBytes) return false
      if (end > chunk.length) this.#keep(chunk, start, chunk.length)
      else if (!onFrame(this.#upTo(chunk, start, end))) break
      start = end
    }
    return true
  }

  /** Where the current frame ends. If the chunk does not show that, the frame has at least one more byte. */
  #endIn(chunk: Buffer, start: number): number {
    const pending = this.#pendingBytes
    if (this.#byte(0, chunk, start) !== binaryMark) {
      const end = chunk.indexOf(newline, start)
      return (end === -1 ? chunk.length : end) + 1
    }
    if (pending + chunk.length - start < binaryHeaderBytes) return chunk.length + 1
    let length = 0
    for (let i = 1; i < binaryHeaderBytes; i++) length = length * 256 + this.#byte(i, chunk, start)
    return start - pending + binaryHeaderBytes + length
  }

  /** A byte of the current frame, from the buffer or from the chunk. */
  #byte(index: number, chunk: Buffer, start: number): number {
    const pending = this.#pendingBytes
    return (index < pending ? this.#buffer[index] : chunk[start + index - pending]) as number
  }

  #upTo(chunk: Buffer, start: number, end: number): Buffer {
    if (this.#pendingBytes === 0) return end - start === chunk.length ? chunk : chunk.subarray(start, end)
    this.#keep(chunk, start, end)
    const frame = this.#buffer.subarray(0, this.#pendingBytes)
    this.#buffer = empty
    this.#pendingBytes = 0
    return frame
  }

  #keep(chunk: Buffer, start: number, end: number): void {
    const bytes = this.#pendingBytes + end - start
    if (bytes > this.#buffer.length) {
      // Doubling the buffer keeps the total cost of copying linear.
      const wider = Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(2 * this.#buffer.length, this.maxBytes)))
      this.#buffer.copy(wider, 0, 0, this.#pendingBytes)
      this.#buffer = wider
    }
    chunk.copy(this.#buffer, this.#pendingBytes, start, end)
    this.#pendingBytes = bytes
  }
}
