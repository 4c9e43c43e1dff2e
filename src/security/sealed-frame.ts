import { createCipheriv, createDecipheriv, type KeyObject, randomBytes } from 'node:crypto'
import { type KeyId, keyIdBytes } from './key.js'

/**
 * An encrypted message as it travels:
 *
 * | bytes | content |
 * |---|---|
 * | 1 | 0xe1, or 0xe3 if it is for one receiver. No JSON text and no TLS record starts with these |
 * | 4 | id of the key |
 * | 8 | id of the sender's run, random |
 * | 7 | number of the message in that run, big-endian |
 * | n | the content, encrypted with AES-256-GCM |
 * | 16 | authentication tag |
 *
 * The header needs no authentication of its own: the secret depends on key and run, and the nonce is the message's number, so a
 * changed header makes decryption fail. The receiver's identity is not sent: both sides pass it to the cipher as associated data.
 */
export interface SealedFrame {
  readonly keyId: KeyId
  /** In hexadecimal digits. */
  readonly runId: string
  readonly counter: number
  /** Whether only one receiver accepts it. */
  readonly isAddressed: boolean
}

/** The first byte of an encrypted message. */
export const sealedMark = 0xe1

/** The first byte of an encrypted message for one receiver. */
export const addressedMark = 0xe3

const runIdBytes = 8
const counterBytes = 7
const tagBytes = 16
const runIdStart = 1 + keyIdBytes
const counterStart = runIdStart + runIdBytes
const headerBytes = counterStart + counterBytes

/** The size of header and tag. */
export const sealBytes = headerBytes + tagBytes

const algorithm = 'aes-256-gcm'
const nonceBytes = 12
const lowBytes = 6
const lowRange = 2 ** (8 * lowBytes)

export const newRunId = (): string => randomBytes(runIdBytes).toString('hex')

/** Encrypts text or bytes under the secret of a run. The same secret and counter must never be used again. */
export const seal = (
  secret: KeyObject,
  { keyId, runId, counter }: Omit<SealedFrame, 'isAddressed'>,
  content: string | Buffer,
  receiver?: Buffer,
): Buffer => {
  const frame = Buffer.allocUnsafe(sealBytes + Buffer.byteLength(content))
  frame[0] = receiver === undefined ? sealedMark : addressedMark
  frame.write(keyId + runId, 1, 'hex')
  frame[counterStart] = Math.floor(counter / lowRange)
  frame.writeUIntBE(counter % lowRange, counterStart + 1, lowBytes)
  const cipher = createCipheriv(algorithm, secret, nonceIn(frame))
  if (receiver !== undefined) cipher.setAAD(receiver)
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
        runId: frame.toString('hex', runIdStart, counterStart),
        counter: (frame[counterStart] as number) * lowRange + frame.readUIntBE(counterStart + 1, lowBytes),
        isAddressed: frame[0] === addressedMark,
      }

/** Decrypts a message; `undefined` if it was changed, or encrypted under another secret or for another receiver. */
export const open = (secret: KeyObject, frame: Buffer, receiver?: Buffer): Buffer | undefined => {
  const end = frame.length - tagBytes
  const decipher = createDecipheriv(algorithm, secret, nonceIn(frame), { authTagLength: tagBytes })
  decipher.setAuthTag(frame.subarray(end))
  if (receiver !== undefined) decipher.setAAD(receiver)
  const content = decipher.update(frame.subarray(headerBytes, end))
  try {
    decipher.final()
    return content
  } catch {
    return undefined
  }
}

/** A cipher copies its nonce, so all share one buffer. */
const nonce = Buffer.alloc(nonceBytes)

/** The number of the message, with zeros before it. */
const nonceIn = (frame: Buffer): Buffer => {
  for (let i = 1; i <= counterBytes; i++) nonce[nonceBytes - i] = frame[headerBytes - i] as number
  return nonce
}
