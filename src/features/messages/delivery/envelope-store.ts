import type { CallStart, MessageEnvelope } from './envelope.js'
import { bytesOf, encode, type EncodedEnvelope, envelopesIn, frameOf, payloadOf } from './frame.js'

/**
 * Bounds the memory of incoming envelopes that have to wait. It encodes them again, because a parsed value can be 20
 * times the size of its JSON, and a binary part keeps its whole frame alive.
 */
export class EnvelopeStore<E extends MessageEnvelope | CallStart> {
  #bytes = 0

  /** @param overheadBytes The memory that the caller needs per envelope. */
  constructor(
    private readonly maxBytes: number,
    private readonly overheadBytes: number,
  ) {}

  /** Returns the envelope in its compact form, or `undefined` if it can't be kept. */
  put(envelope: E): EncodedEnvelope | undefined {
    if (this.#bytes >= this.maxBytes) return undefined
    try {
      const { body, binaries } = payloadOf(envelope.body.value, envelope.body.headers)
      const encoded = encode({ ...envelope, body }, binaries)
      this.#bytes += bytesOf(encoded) + this.overheadBytes
      return encoded
    } catch {
      return undefined // no release sends such a value: it has an infinite number, or is nested too deeply
    }
  }

  read(encoded: EncodedEnvelope): E {
    return envelopesIn(frameOf([encoded]))[0] as E
  }

  free(encoded: EncodedEnvelope): void {
    this.#bytes -= bytesOf(encoded) + this.overheadBytes
  }
}
