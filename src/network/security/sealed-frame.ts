import { createCipheriv, createDecipheriv, createHash, type KeyObject, randomBytes } from 'node:crypto'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { PeerName, Sender } from '../../core/protocol/message.js'
import { type KeyId, keyIdBytes, saltBytes } from './key.js'

/**
 * An encrypted message as it travels:
 *
 * | bytes | content |
 * |---|---|
 * | 1 | 0xe1. No JSON text and no TLS record starts with it |
 * | 4 | id of the key |
 * | 16 | the sender's salt, chosen at random when it starts |
 * | 5 | id of the receiver's generation |
 * | 7 | the sender's message counter, big-endian |
 * | n | the content, encrypted with AES-256-GCM |
 * | 16 | authentication tag |
 *
 * The header needs no authentication of its own: the secret depends on key and salt, and the last 12 bytes are the nonce. So
 * a changed header makes decryption fail.
 */
export interface SealedFrame {
  readonly keyId: KeyId
  /** In hexadecimal digits. */
  readonly salt: string
  /** See `receiverIdOf`. */
  readonly receiverId: string
  readonly counter: number
}

/** The first byte of an encrypted message. */
export const sealedMark = 0xe1

/** Only key holders choose names, so the id has to be long enough for accidental collisions only. */
const receiverIdBytes = 5
const counterBytes = 7
const tagBytes = 16
const saltStart = 1 + keyIdBytes
const receiverIdStart = saltStart + saltBytes
const counterStart = receiverIdStart + receiverIdBytes
const headerBytes = counterStart + counterBytes

/** The size of header and tag. */
export const sealBytes = headerBytes + tagBytes

const algorithm = 'aes-256-gcm'
const lowBytes = 6
const lowRange = 2 ** (8 * lowBytes)

export const newSalt = (): string => randomBytes(saltBytes).toString('hex')

/** Encrypts text or bytes under the secret of a sender. The same secret and counter must never be used again. */
export const seal = (
  secret: KeyObject,
  { keyId, salt, receiverId, counter }: SealedFrame,
  content: string | Buffer,
): Buffer => {
  const frame = Buffer.allocUnsafe(sealBytes + Buffer.byteLength(content))
  frame[0] = sealedMark
  frame.write(keyId + salt + receiverId, 1, 'hex')
  frame[counterStart] = Math.floor(counter / lowRange)
  frame.writeUIntBE(counter % lowRange, counterStart + 1, lowBytes)
  const cipher = createCipheriv(algorithm, secret, nonceIn(frame))
  frame.set(cipher.update(content), headerBytes)
  cipher.final()
  frame.set(cipher.getAuthTag(), frame.length - tagBytes)
  return frame
}

/** Reads the header of an encrypted message; `undefined` if it is too short to be one. */
export const readFrame = (frame: Buffer): SealedFrame | undefined =>
  frame.length < sealBytes
    ? undefined
    : {
        keyId: frame.toString('hex', 1, saltStart),
        salt: frame.toString('hex', saltStart, receiverIdStart),
        receiverId: frame.toString('hex', receiverIdStart, counterStart),
        counter: (frame[counterStart] as number) * lowRange + frame.readUIntBE(counterStart + 1, lowBytes),
      }

/** Decrypts a message; `undefined` if it was changed, or encrypted under another secret. */
export const open = (secret: KeyObject, frame: Buffer): Buffer | undefined => {
  const end = frame.length - tagBytes
  // Stryker disable next-line ObjectLiteral: the tag is always cut to this length; the option is a second guard
  const decipher = createDecipheriv(algorithm, secret, nonceIn(frame), { authTagLength: tagBytes })
  decipher.setAuthTag(frame.subarray(end))
  const content = decipher.update(frame.subarray(headerBytes, end))
  try {
    decipher.final()
  } catch {
    return undefined
  }
  return content
}

const nonceIn = (frame: Buffer): Buffer => frame.subarray(receiverIdStart, headerBytes)

/** The id in a message whose sender does not know the receiver. */
export const noReceiver = '0'.repeat(2 * receiverIdBytes)

const maxCached = 4096
const cache = new BoundedMap<PeerName, { readonly generation: number; readonly id: string }>(maxCached)

/** Identifies one generation of one node: the first bytes of SHA-256 of `<generation> <name>`, in hexadecimal digits. */
export const receiverIdOf = ({ name, generation }: Sender): string => {
  const cached = cache.get(name)
  // Stryker disable next-line ConditionalExpression: the cache only saves time
  if (cached?.generation === generation) return cached.id
  const id = createHash('sha256').update(`${generation} ${name}`).digest().toString('hex', 0, receiverIdBytes)
  // Stryker disable next-line ObjectLiteral: the cache only saves time
  cache.set(name, { generation, id })
  return id
}

/** Counter values for each millisecond. */
const perMs = 1024

/** The latest time that fits into a counter: the year 2248. */
const latestMs = Number.MAX_SAFE_INTEGER / perMs - 1

/**
 * Numbers the messages of one sender. AES-GCM must never encrypt two messages with the same secret and the same nonce, so a number
 * never repeats.
 *
 * The numbers follow the wall clock. A process that is restored from a snapshot of its memory therefore continues with numbers
 * that it has not used. When the clock steps back, counting continues.
 */
export class MessageCounter {
  #last = 0

  next(wallMs: number): number {
    this.#last = Math.max(this.#last + 1, counterAt(wallMs))
    return this.#last
  }
}

/** The lowest number of a message that is sent at that time. */
export const counterAt = (wallMs: number): number => Math.floor(Math.max(0, Math.min(wallMs, latestMs))) * perMs

/** When the message with that number was sent. */
export const wallMsOf = (counter: number): number => Math.floor(counter / perMs)
