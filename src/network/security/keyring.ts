import { type Either, isLeft, left, right } from 'fp-ts/lib/Either.js'
import { ClusterKey, keyBytes, type KeyId, readKey } from './key.js'

/** Stands in a list of keys for messages that are not encrypted. */
export const plain = 'plain'

/** One entry of the option `encryptionKeys`. */
export type ListedKey = ClusterKey | typeof plain

/** A node encrypts with the first key, and accepts messages under all of them. */
export type KeyList = readonly [ListedKey, ...ListedKey[]]

/** The id of a key; that of `'plain'` is `'plain'`. */
export const idOf = (key: ListedKey): KeyId => (key === plain ? plain : key.id)

const howToMakeOne = 'make one with "npx grapevine-rx key"'

/** Checks the value of the option `encryptionKeys`. A `Left` says what is wrong with it, and never quotes an entry: it may be a key. */
export const readKeys = (input: unknown): Either<string, KeyList> => {
  if (!Array.isArray(input)) return left(`must be a list of keys, not ${typeof input}; ${howToMakeOne}`)
  const keys: ListedKey[] = []
  for (const [index, entry] of (input as readonly unknown[]).entries()) {
    const key = readEntry(entry)
    if (isLeft(key)) return left(`has no valid key at index ${index}: ${key.left}`)
    keys.push(key.right)
  }
  const [first, ...others] = keys
  if (first === undefined) return left(`is empty; ${howToMakeOne}, or use ["plain"] to send unencrypted messages`)
  return right([first, ...others])
}

const readEntry = (entry: unknown): Either<string, ListedKey> => {
  if (entry === plain) return right(plain)
  if (typeof entry !== 'string') {
    const hint = entry === undefined ? '; is the environment variable set?' : ''
    return left(`a key is a string, not ${entry === null ? 'null' : typeof entry}${hint}`)
  }
  const key = readKey(entry)
  if (key !== undefined) return right(key)
  const length = entry.trim().length
  return left(`a key is ${keyBytes} random bytes in base64 (44 characters), not ${length} characters; ${howToMakeOne}`)
}

/** The keys that a node uses at the moment. */
export class Keyring {
  constructor(public keys: KeyList) {}

  /** The key for outgoing messages. */
  get sending(): ListedKey {
    return this.keys[0]
  }

  /** Whether this node accepts messages that are not encrypted. */
  get acceptsPlain(): boolean {
    return this.keys.includes(plain)
  }

  /** The accepted key of that id. */
  find(id: KeyId): ClusterKey | undefined {
    return this.keys.find((key): key is ClusterKey => key instanceof ClusterKey && key.id === id)
  }
}
