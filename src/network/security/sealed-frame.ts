import { createCipheriv, createDecipheriv, type KeyObject, randomBytes } from 'node:crypto'
import { type KeyId, keyIdBytes } from './key.js'
import { receiverIdBytes } from './receiver-id.js'

/**
 * An encrypted message as it travels:
 *
 * | bytes | content |
 * |---|---|
 * | 1 | 0xe1. No JSON text and no TLS record starts with it |
 * | 4 | id of the key |
 * | 8 | id of the sender's run, random |
 * | 5 | id of the receiver's run |
 * | 7 | number of the message in the sender's run, big-endian |
 * | n | the content, encrypted with AES-256-GCM |
 * | 16 | authentication tag |
 *
 * The header needs no authentication of its own: the secret depends on key and run, and the last 12 bytes are the nonce. So
 * a changed header makes decryption fail.
 */
export interface SealedFrame {
  readonly keyId: KeyId
  /** In hexadecimal digits. */
  readonly runId: string
  /** See `receiverIdOf`. */
  readonly receiverId: string
  readonly counter: number
}

/** The first byte of an encrypted message. */
export const sealedMark = 0xe1

const runIdBytes = 8
const counterBytes = 7
const tagBytes = 16
const runIdStart = 1 + keyIdBytes
const receiverIdStart = runIdStart + runIdBytes
const counterStart = receiverIdStart + receiverIdBytes
const headerBytes = counterStart + counterBytes

/** The size of header and tag. */
export const sealBytes = headerBytes + tagBytes

const algorithm = 'aes-256-gcm'
const lowBytes = 6
const lowRange = 2 ** (8 * lowBytes)

export const newRunId = (): string => randomBytes(runIdBytes).toString('hex')

/** Encrypts text or bytes under the secret of a run. The same secret and counter must never be used again. */
export const seal = (
  secret: KeyObject,
  { keyId, runId, receiverId, counter }: SealedFrame,
  content: string | Buffer,
): Buffer => {
  const frame = Buffer.allocUnsafe(sealBytes + Buffer.byteLength(content))
  frame[0] = sealedMark
  frame.write(keyId + runId + receiverId, 1, 'hex')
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
        keyId: frame.toString('hex', 1, runIdStart),
        runId: frame.toString('hex', runIdStart, receiverIdStart),
        receiverId: frame.toString('hex', receiverIdStart, counterStart),
        counter: (frame[counterStart] as number) * lowRange + frame.readUIntBE(counterStart + 1, lowBytes),
      }

/** Decrypts a message; `undefined` if it was changed, or encrypted under another secret. */
export const open = (secret: KeyObject, frame: Buffer): Buffer | undefined => {
  const end = frame.length - tagBytes
  const decipher = createDecipheriv(algorithm, secret, nonceIn(frame), { authTagLength: tagBytes })
  decipher.setAuthTag(frame.subarray(end))
  const content = decipher.update(frame.subarray(headerBytes, end))
  try {
    decipher.final()
    return content
  } catch {
    return undefined
  }
}

const nonceIn = (frame: Buffer): Buffer => frame.subarray(receiverIdStart, headerBytes)
