import type { KeyId } from './key.js'
import { idOf, type KeyList, type ListedKey, plain } from './key-list.js'

/** The keys that a node uses at the moment. */
export class Keyring {
  constructor(public keys: KeyList) {}

  /** Encrypts what this node sends. */
  get sending(): ListedKey {
    return this.keys[0]
  }

  /** Whether this node accepts messages that are not encrypted. */
  get acceptsPlain(): boolean {
    return this.keys.includes(plain)
  }

  /** The accepted key of that id. */
  find(id: KeyId): ListedKey | undefined {
    return this.keys.find((key) => idOf(key) === id)
  }
}
