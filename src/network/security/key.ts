import { createHash, createSecretKey, hkdfSync, type KeyObject, randomBytes } from 'node:crypto'

/** Bytes of a key, before base64: what AES-256 takes. */
export const keyBytes = 32

/** Names a key without revealing it: 8 hexadecimal digits of its hash. */
export type KeyId = string

/** Bytes of a key's id on the wire. */
export const keyIdBytes = 4

/**
 * A key that all nodes of a cluster share.
 *
 * The secret stays in a `KeyObject`: printing or serializing this object does not reveal it.
 */
export class ClusterKey {
  readonly #secret: KeyObject

  constructor(
    secret: Buffer,
    readonly id: KeyId = createHash('sha256').update('grapevine-rx key id\n').update(secret).digest('hex').slice(0, 8),
  ) {
    this.#secret = createSecretKey(secret)
  }

  /**
   * Derives the secret that encrypts the messages of one run of one node (HKDF, RFC 5869). As no two runs share a secret, a
   * counter is a safe nonce: random nonces under one key would repeat in a large cluster within days.
   */
  secretOf(salt: string): KeyObject {
    return createSecretKey(
      Buffer.from(hkdfSync('sha256', this.#secret, Buffer.from(salt, 'hex'), 'grapevine-rx messages', keyBytes)),
    )
  }
}

/** Makes a new key, as text for the option `encryptionKeys`. */
export const generateKey = (): string => randomBytes(keyBytes).toString('base64')

const base64Key = /^[A-Za-z0-9+/]{43}=$/

/** Reads a key as {@link generateKey} writes it, or `undefined`. Ignores white space around it, as files end with a newline. */
export const readKey = (text: string): ClusterKey | undefined => {
  const trimmed = text.trim()
  return base64Key.test(trimmed) ? new ClusterKey(Buffer.from(trimmed, 'base64')) : undefined
}
