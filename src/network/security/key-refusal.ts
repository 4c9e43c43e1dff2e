import { type KeyId, keyIdBytes } from './key.js'
import { plain } from './keyring.js'

/**
 * Tells a sender that its key is not accepted. It is the only message that a node with keys sends unencrypted. It has 9
 * bytes: 0xe2, the id of the expected key, and the id of the received one.
 *
 * Anybody can forge it, so a node only reports it, and founds no cluster while a seed sends it.
 */
export interface KeyRefusal {
  readonly expected: KeyId
  readonly received: KeyId
}

/** The first byte of a refusal. */
export const refusalMark = 0xe2

const refusalBytes = 1 + 2 * keyIdBytes
const plainId = '0'.repeat(2 * keyIdBytes)

const toWire = (id: KeyId): string => (id === plain ? plainId : id)
const fromWire = (id: string): KeyId => (id === plainId ? plain : id)

export const writeKeyRefusal = ({ expected, received }: KeyRefusal): Buffer =>
  Buffer.from(refusalMark.toString(16) + toWire(expected) + toWire(received), 'hex')

/** Reads bytes that start with `refusalMark`; `undefined` if their length is wrong. */
export const readKeyRefusal = (bytes: Buffer): KeyRefusal | undefined =>
  bytes.length === refusalBytes
    ? {
        expected: fromWire(bytes.toString('hex', 1, 1 + keyIdBytes)),
        received: fromWire(bytes.toString('hex', 1 + keyIdBytes)),
      }
    : undefined
