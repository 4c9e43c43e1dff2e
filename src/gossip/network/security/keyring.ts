import { type Either, left, right } from 'fp-ts/lib/Either.js'
import { createHash, createSecretKey, hkdfSync, type KeyObject, randomBytes } from 'node:crypto'

const keyBytes = 32

/** Identifies a key without revealing it, using 8 hex digits of its hash. */
export type KeyId = string

/**
 * What a derived secret is used for. Each purpose has its own secret, so data encrypted for one purpose fails
 * authentication if it's used for another.
 */
export type SecretUse = `${'gossip' | 'channel'} ${'dialler' | 'acceptor'}`

/** A key shared by all nodes in a cluster. Printing or serializing this object doesn't reveal the key. */
export class ClusterKey {
  readonly #secret: KeyObject
  readonly id: KeyId
  /** The ID in its wire format. */
  readonly idBytes: Buffer

  constructor(secret: Buffer) {
    this.#secret = createSecretKey(secret)
    this.id = createHash('sha256').update('grapevine-rx key id\n').update(secret).digest('hex').slice(0, 8)
    this.idBytes = Buffer.from(this.id, 'hex')
  }

  /**
   * Derives a secret for a specific purpose (HKDF, RFC 5869). AES-GCM is only secure if a nonce is never reused with
   * the same secret. Each connection has its own secrets, so a counter guarantees that. Encrypting with the shared key
   * directly would require random nonces, which risk colliding at a large cluster's message volume.
   *
   * @param salt Hex-encoded.
   */
  secretOf(salt: string, use: SecretUse): KeyObject {
    const secret = hkdfSync('sha256', this.#secret, Buffer.from(salt, 'hex'), `grapevine-rx ${use}`, keyBytes)
    return createSecretKey(Buffer.from(secret))
  }
}

export const generateKey = (): string => randomBytes(keyBytes).toString('base64')

const base64Key = /^[\w+/-]{43}=?$/
const hexKey = /^[\da-f]{64}$/i

/**
 * Parses a key in base64, base64url or hex, returning `undefined` if it's invalid. Trims whitespace, since key files
 * usually end with a newline.
 */
export const readKey = (text: string): ClusterKey | undefined => {
  const trimmed = text.trim()
  if (hexKey.test(trimmed)) return new ClusterKey(Buffer.from(trimmed, 'hex'))
  return base64Key.test(trimmed) ? new ClusterKey(Buffer.from(trimmed, 'base64')) : undefined
}

/** The key list entry that stands for no encryption. */
export const plain = 'plain'

type ListedKey = ClusterKey | typeof plain

/** A node encrypts with the first key and accepts messages encrypted with any key in the list. */
export type KeyList = readonly [ListedKey, ...ListedKey[]]

export const idOf = (key: ListedKey): KeyId => (key === plain ? plain : key.id)

const howToMakeOne = 'generate a key with "npx grapevine-rx key"'

/** Validates the `encryptionKeys` option. Error messages never quote an entry, since it may be a real key. */
export const readKeys = (input: unknown): Either<string, KeyList> => {
  if (!Array.isArray(input)) return left(`must be a list of keys, not ${typeof input}; ${howToMakeOne}`)
  const keys: ListedKey[] = []
  for (const entry of input as readonly unknown[]) {
    const key = typeof entry === 'string' && (entry.trim().toLowerCase() === plain ? plain : readKey(entry))
    if (!key) return left(`has an invalid key at index ${keys.length}: ${faultOf(entry)}`)
    keys.push(key)
  }
  const [first, ...others] = keys
  if (first === undefined) return left(`is empty; ${howToMakeOne}, or use ["plain"] to send unencrypted messages`)
  return right([first, ...others])
}

const faultOf = (entry: unknown): string => {
  if (entry === undefined) return 'a key must be a string, not undefined; is the environment variable set?'
  if (typeof entry !== 'string') return `a key must be a string, not ${entry === null ? 'null' : typeof entry}`
  const parts = entry.split(/[\s,;"']+/).filter((part) => part !== '')
  if (parts.some(readKey)) return 'it contains a key and other text; give each key its own entry, without quotes'
  const { length } = entry.trim()
  const fault = length === 44 ? 'but this is other text of that length' : `not ${length} characters`
  return `a key must be ${keyBytes} random bytes in base64 (44 characters), ${fault}; ${howToMakeOne}`
}

/** A node's current keys. All connections share this object, so a rotation takes effect immediately. */
export class Keyring {
  constructor(public keys: KeyList) {}

  get sending(): ListedKey {
    return this.keys[0]
  }

  get acceptsPlain(): boolean {
    return this.keys.includes(plain)
  }

  find(id: KeyId): ClusterKey | undefined {
    return this.keys.find((key): key is ClusterKey => key instanceof ClusterKey && key.id === id)
  }
}
