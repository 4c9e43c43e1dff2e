import { isLeft } from 'fp-ts/lib/Either.js'
import { map, type Observable, Subscription } from 'rxjs'
import type { Diagnostic } from '../../core/state/events.js'
import { ConfigError } from '../../lib/errors.js'
import { type KeyList, Keyring, readKeys } from '../../network/security/keyring.js'

/**
 * Follows the lists of keys that the application supplies.
 *
 * A list that is not valid, and a stream that fails, change nothing: the keys in use stay in use. Messages and errors never quote
 * what the stream emitted or threw, as it may contain a key.
 */
export class KeySource {
  #keyring: Keyring | undefined
  #opening: Promise<void> | undefined
  readonly #subscription = new Subscription()

  constructor(
    private readonly keys: () => Observable<unknown>,
    /** Is called when a new list takes effect. */
    private readonly changed: () => void,
    private readonly report: (diagnostic: Diagnostic) => void,
  ) {}

  /** The keys in use. Throws a `ConfigError` before the first list. */
  get keyring(): Keyring {
    if (this.#keyring !== undefined) return this.#keyring
    throw new ConfigError('option "encryptionKeys" is a stream that has not emitted a list yet')
  }

  /** Subscribes to the lists. Resolves with the first one, and rejects with a `ConfigError` if that is not valid. */
  open(): Promise<void> {
    this.#opening ??= new Promise((resolve, reject) => {
      const fail = (why: string): void => {
        if (this.#keyring === undefined) reject(new ConfigError(`option "encryptionKeys" ${why}`))
        else this.report({ kind: 'keys', message: `option "encryptionKeys" ${why}; the keys from before stay in use` })
      }
      const lists$ = this.keys().pipe(map(readKeys))
      const subscription = lists$.subscribe({
        next: (keys) => {
          if (isLeft(keys)) return fail(keys.left)
          this.#use(keys.right)
          resolve()
        },
        error: (cause: unknown) => {
          const name = cause instanceof Error ? cause.name : typeof cause
          fail(`is a stream that failed with ${name}: catch errors in it and continue, as later lists do not arrive`)
        },
        complete: () => {
          if (this.#keyring === undefined) fail('is a stream that completed without a list')
        },
      })
      this.#subscription.add(subscription)
    })
    return this.#opening
  }

  /** Unsubscribes from the lists. */
  close(): void {
    try {
      this.#subscription.unsubscribe()
    } catch {
      this.report({
        kind: 'keys',
        message: 'option "encryptionKeys" is a stream whose teardown threw: catch errors in it',
      })
    }
  }

  #use(keys: KeyList): void {
    if (this.#keyring === undefined) this.#keyring = new Keyring(keys)
    else this.#keyring.keys = keys
    this.changed()
  }
}
