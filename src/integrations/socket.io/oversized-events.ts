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
    if (isPayloadRefusal(cause) && sizeOf(message, explainedSize) > explainedSize) throw cause
  }

  #noteInput(size: number): void {
    this.#largestInput = Math.max(this.#largestInput, size)
    this.#totalInput += size
  }
}

/**
 * Returns a value's approximate size as JSON, and stops counting once that exceeds `maxSize`. It doesn't recurse,
 * because a client may nest values very deeply. Each buffer counts once, because a client's message can refer to one
 * attachment any number of times.
 */
const sizeOf = (value: unknown, maxSize = Infinity): number => {
  let size = 0
  /** What each object adds when it appears again. */
  const repeatSizes = new Map<unknown, number>()
  function* partsOf(original: unknown): Generator {
    const startSize = size
    const part = afterToJson(original)
    if (typeof part === 'object' && part !== null) repeatSizes.set(original, 1)
    if (isBinary(part)) size += part.byteLength
    else if (typeof part !== 'object' || part === null) size += Buffer.byteLength(String(part)) + 1
    else {
      size += 2
      yield* Array.isArray(part) ? part : Object.entries(part).flat()
      repeatSizes.set(original, size - startSize)
    }
  }
  const path = [partsOf(value)]
  try {
    for (let parts = path.at(-1); parts !== undefined && size <= maxSize; parts = path.at(-1)) {
      const next = parts.next()
      if (next.done === true) path.pop()
      else if (repeatSizes.has(next.value)) size += repeatSizes.get(next.value) ?? 0
      else path.push(partsOf(next.value))
    }
  } catch {
    // A getter or `toJSON` threw, so the rest can't be measured.
  }
  return size
}
