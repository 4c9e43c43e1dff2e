import { binaryHeaderBytes, binaryMark } from './frame.js'

const newline = 0x0a

const nothing = Buffer.alloc(0)

/**
 * Splits a byte stream into lines and binary frames of at most `maxBytes`.
 *
 * An incomplete frame is copied into one buffer. Keeping its chunks would take 200 times the memory if each has one byte.
 */
export class FrameReader {
  /** Holds the incomplete frame in its first `pendingBytes`. */
  #buffer = nothing
  #pendingBytes = 0
  #completed = 0

  constructor(private readonly maxBytes: number) {}

  /** Bytes since the end of the last frame: 0 between frames. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** How many frames were completed. */
  get completed(): number {
    return this.#completed
  }

  /**
   * Passes each complete frame to `onFrame` until that returns `false`. The bytes of a binary frame are valid only during
   * the call. Returns `false` if a frame is too long.
   */
  take(chunk: Buffer, onFrame: (frame: string | Buffer) => boolean): boolean {
    let start = 0
    while (start < chunk.length) {
      const end = this.#endIn(chunk, start)
      if (this.#pendingBytes + (end ?? chunk.length) - start > this.maxBytes) return false
      if (end === undefined || end > chunk.length) {
        this.#keep(chunk, start, chunk.length)
        return true
      }
      const frame = this.#upTo(chunk, start, end)
      const isBinary = frame[0] === binaryMark
      start = isBinary ? end : end + 1
      this.#completed++
      if (!onFrame(isBinary ? frame.subarray(binaryHeaderBytes) : frame.toString())) return true
    }
    return true
  }

  /**
   * The end of the current frame without its newline; `undefined` if it is not known yet. A binary frame may end beyond the
   * chunk.
   */
  #endIn(chunk: Buffer, start: number): number | undefined {
    const pending = this.#pendingBytes
    if (this.#byte(0, chunk, start) !== binaryMark) {
      const end = chunk.indexOf(newline, start)
      return end === -1 ? undefined : end
    }
    if (pending + chunk.length - start < binaryHeaderBytes) return undefined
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
    if (this.#pendingBytes === 0) return chunk.subarray(start, end)
    this.#keep(chunk, start, end)
    const frame = this.#buffer.subarray(0, this.#pendingBytes)
    this.#buffer = nothing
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
