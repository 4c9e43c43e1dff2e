import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import { idOf, type Keyring, plain } from './keyring.js'
import { newSalt, noReceiver, open, readFrame, seal, sealedMark } from './sealed-frame.js'

/**
 * Encrypts one direction of one connection as a sequence of records.
 *
 * Each direction has a secret of its own and numbers its records from 1, so a record cannot be repeated, left out, or moved to
 * another connection.
 */
export class RecordSealer {
  readonly #id = newSalt()
  #counter = 0
  #own: { readonly key: ClusterKey; readonly secret: KeyObject } | undefined

  constructor(private readonly keyring: Keyring) {}

  /** Returns the bytes as they are while the first key is `'plain'`. */
  seal(bytes: Buffer): Buffer {
    const key = this.keyring.sending
    this.#counter += 1
    if (key === plain) return bytes
    if (this.#own?.key !== key) this.#own = { key, secret: key.secretOf(this.#id) }
    return seal(
      this.#own.secret,
      { keyId: key.id, salt: this.#id, receiverId: noReceiver, counter: this.#counter },
      bytes,
    )
  }
}

/** Decrypts what a {@link RecordSealer} has encrypted. */
export class RecordOpener {
  #id: string | undefined
  #counter = 0
  #known: { readonly key: ClusterKey; readonly secret: KeyObject } | undefined

  constructor(private readonly keyring: Keyring) {}

  /** Throws an error that says why the record is refused. */
  open(record: Buffer): Buffer {
    this.#counter += 1
    const expected = idOf(this.keyring.sending)
    if (record[0] !== sealedMark) {
      if (this.keyring.acceptsPlain) return record
      throw new Error(`it is not encrypted, and the key ${expected} is required`)
    }
    const frame = readFrame(record)
    const key = frame && this.keyring.find(frame.keyId)
    if (frame === undefined || key === undefined || key === plain) {
      throw new Error(
        `it is encrypted with the key ${frame?.keyId ?? 'of nobody'}, and the key ${expected} is required`,
      )
    }
    if (this.#known?.key !== key) this.#known = { key, secret: key.secretOf(frame.salt) }
    this.#id ??= frame.salt
    const bytes = open(this.#known.secret, record)
    if (bytes === undefined || frame.salt !== this.#id || frame.counter !== this.#counter) {
      throw new Error('it was changed or recorded on the way')
    }
    return bytes
  }
}
