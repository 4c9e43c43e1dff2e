import { createHash, createSecretKey, hkdfSync, type KeyObject, randomBytes } from 'node:crypto'

/** The size of an AES-256 key, before base64. */
export const keyBytes = 32

/** Names a key without revealing it: 8 hexadecimal digits of its hash. */
export type KeyId = string

/** Bytes of a key's id on the wire. */
export const keyIdBytes = 4

/** The random bytes that each end of a connection contributes to a secret. */
export const saltBytes = 16

/** Each use has its own secrets, so bytes that were encrypted for one fail authentication in all others. */
export type SecretUse = `${'gossip' | 'channel'} ${'dialler' | 'acceptor'}`

/**
 * A key that all nodes of a cluster share.
 *
 * The secret stays in a `KeyObject`: printing or serializing this object does not reveal it.
 */
export class ClusterKey {
  readonly #secret: KeyObject
  /** The id as a record carries it. */
  readonly idBytes: Buffer

  constructor(
    secret: Buffer,
    readonly id: KeyId = createHash('sha256').update('grapevine-rx key id\n').update(secret).digest('hex').slice(0, 8),
  ) {
    this.#secret = createSecretKey(secret)
    this.idBytes = Buffer.from(id, 'hex')
  }

  /**
   * Derives a secret for one use (HKDF, RFC 5869). No two connections share a secret, so a counter is a safe nonce. Random nonces under
   * one key would repeat in a large cluster within days.
   *
   * @param salt In hexadecimal digits.
   */
  secretOf(salt: string, use: SecretUse): KeyObject {
    const secret = hkdfSync('sha256', this.#secret, Buffer.from(salt, 'hex'), `grapevine-rx ${use}`, keyBytes)
    return createSecretKey(Buffer.from(secret))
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
