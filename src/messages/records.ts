import type { Keyring } from '../network/security/keyring.js'
import { RecordOpener, RecordSealer } from '../network/security/records.js'
import { sealedMark } from '../network/security/sealed-frame.js'
import { batchBytes } from './batch.js'

const lengthBytes = 4
/** Room for a hello, a confirmation or a refusal, and for what encryption adds. */
const shortRecordBytes = 4096
const refusalMark = '!'

const recordOf = (content: Buffer): Buffer => {
  const record = Buffer.allocUnsafe(lengthBytes + content.length)
  record.writeUInt32BE(content.length)
  record.set(content, lengthBytes)
  return record
}

/** The last record of a connection that the receiver refuses. It is not encrypted, because the reason may be the key. */
export const refusalOf = (why: string): Buffer => recordOf(Buffer.from(refusalMark + why.slice(0, 1000)))

/** The byte streams of one connection. Each record is a length and a batch, which is encrypted if the node has keys. */
export class Records {
  readonly #sealer: RecordSealer | undefined
  readonly #opener: RecordOpener | undefined
  #maxBytes = shortRecordBytes
  /** The beginning of an incomplete record. */
  #chunks: Buffer[] = []
  #missingBytes = 0

  constructor(keyring: Keyring | undefined) {
    this.#sealer = keyring && new RecordSealer(keyring)
    this.#opener = keyring && new RecordOpener(keyring)
  }

  /** Only short records are read before this call, so that a stranger cannot fill the memory. */
  allowMessages(maxMessageBytes: number): void {
    this.#maxBytes = shortRecordBytes + batchBytes + maxMessageBytes
  }

  /** The bytes to write for the next batch. */
  wrap(batch: Buffer): Buffer {
    return recordOf(this.#sealer?.seal(batch) ?? batch)
  }

  /** Passes on each batch that is complete now. Throws an error that says why the connection must end. */
  read(chunk: Buffer, take: (batch: Buffer) => void): void {
    this.#chunks.push(chunk)
    this.#missingBytes -= chunk.length
    if (this.#missingBytes > 0) return
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks)
    let start = 0
    let end = this.#endOfRecord(bytes, start)
    while (end <= bytes.length) {
      take(this.#open(bytes.subarray(start + lengthBytes, end)))
      start = end
      end = this.#endOfRecord(bytes, start)
    }
    this.#chunks = start === bytes.length ? [] : [bytes.subarray(start)]
    this.#missingBytes = end - bytes.length
  }

  /** If the length has not arrived yet, returns where the length ends. */
  #endOfRecord(bytes: Buffer, start: number): number {
    const length = start + lengthBytes <= bytes.length ? bytes.readUInt32BE(start) : 0
    if (length <= this.#maxBytes) return start + lengthBytes + length
    throw new Error(`${length} bytes at once are too many; do both nodes have the same "maxMessageBytes"?`)
  }

  #open(content: Buffer): Buffer {
    const mark = content[0]
    if (mark === refusalMark.charCodeAt(0)) throw new Error(`it refused the connection: ${content.toString('utf8', 1)}`)
    if (this.#opener !== undefined) return this.#opener.open(content)
    if (mark === sealedMark) throw new Error('it is encrypted, and this node has no keys')
    return content
  }
}
