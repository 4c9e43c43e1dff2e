import { isPayloadRefusal } from '../../features/messages/for-features.js'
import { afterToJson, type IoSocket, isBinary } from './socket-io.js'

/**
 * How many times larger than a client's message an event can be, and still consist of clients' data. It allows for a
 * list with an entry from each of several hundred clients, and for escaping.
 */
const maxGrowth = 1000
/** How many times larger than all that clients have sent an event can be, and still list it. It allows for escaping. */
const maxTotalGrowth = 10

/**
 * Decides whether `emit` throws for an event that exceeds `maxPayloadBytes`.
 *
 * Few applications catch errors from `emit`, and many emit what their clients send. If we always threw, a client could
 * crash the server by sending large messages. We therefore only throw if clients' messages can't explain the size.
 */
export class OversizedEvents {
  /** The size of the largest message or handshake that a client has sent to this server. */
  #largestInput = 0
  #totalInput = 0
  /** A connection has a socket for each namespace that its client uses. */
  readonly #watched = new WeakSet<object>()

  /** Starts measuring what a client sends. */
  watch({ conn, handshake: { auth, headers, url } }: IoSocket): void {
    this.#noteInput(sizeOf([auth, headers, url]))
    if (this.#watched.has(conn)) return
    this.#watched.add(conn)
    conn.prependListener('data', (data) => this.#noteInput(typeof data === 'string' ? data.length : data.byteLength))
  }

  /** Rethrows the error from sending `message` if the message was too large, unless clients may be to blame. */
  rethrow(cause: unknown, message: unknown): void {
    const explainedSize = Math.max(maxGrowth * this.#largestInput, maxTotalGrowth * this.#totalInput)
    if (isPayloadRefusal(cause) && isLargerThan(message, explainedSize)) throw cause
  }

  #noteInput(size: number): void {
    this.#largestInput = Math.max(this.#largestInput, size)
    this.#totalInput += size
  }
}

/**
 * Whether a value's approximate size as JSON exceeds `maxSize`. It makes no copy, and stops once it knows. Each buffer
 * counts once, because a client's message can refer to one attachment any number of times.
 */
const isLargerThan = (value: unknown, maxSize: number): boolean => {
  let size = 0
  const buffers = new Set<object>()
  const exceeds = (original: unknown): boolean => {
    const part = afterToJson(original)
    if (isBinary(part)) {
      size += buffers.has(part) ? 1 : part.byteLength
      buffers.add(part)
    } else if (typeof part !== 'object' || part === null) size += Buffer.byteLength(String(part)) + 1
    else {
      size += 2
      if (Array.isArray(part) ? part.some(exceeds) : Object.entries(part).some((entry) => entry.some(exceeds)))
        return true
    }
    return size > maxSize
  }
  try {
    return exceeds(value)
  } catch {
    return false // a client may have nested it deeply enough to overflow the stack
  }
}

/** Returns a value's approximate size in bytes. It doesn't recurse, because a client may nest values very deeply. */
const sizeOf = (value: unknown): number => {
  let size = 0
  const parts = [value]
  const visited = new Set<object>()
  while (parts.length > 0) {
    const part = parts.pop()
    if (typeof part !== 'object' || part === null) size += Buffer.byteLength(String(part)) + 1
    else if (!visited.has(part)) {
      visited.add(part)
      size += 2
      if (ArrayBuffer.isView(part) || part instanceof ArrayBuffer) size += part.byteLength
      else
        for (const child of Array.isArray(part) ? (part as unknown[]) : Object.entries(part).flat()) parts.push(child)
    }
  }
  return size
}
