import { isLeft } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import { isDeepStrictEqual } from 'node:util'
import { distinctUntilChanged, map, type Observable, Subscription } from 'rxjs'
import type { Clock } from '../../core/lib/clock.js'
import type { PeerName } from '../../core/state/messages/message.js'
import type { Config } from '../options/config.js'
import { idOf, type KeyId, Keyring, plain, readKeys } from '../../network/security/keyring.js'
import type { Driver } from '../driver.js'
import { changes, type States } from '../states.js'
import { jsonEqual } from '../../core/lib/json.js'
import { ConfigError } from '../../lib/errors.js'

/**
 * The keys of a node: follows those of its application, publishes their ids, and compares them with those of its peers.
 *
 * A list that is not valid, and a stream that fails, change nothing: the keys in use stay in use. Messages and errors never quote
 * what the stream emitted or threw, as it may contain a key.
 */
export class NodeKeys {
  /** Live peers whose keys differ from those of this node. See `Gossip.otherKeys$`. */
  readonly otherKeys$: Observable<ReadonlyMap<PeerName, readonly KeyId[]>>
  #keyring: Keyring | undefined
  #opening: Promise<void> | undefined
  readonly #subscription = new Subscription()

  constructor(
    private readonly config: Config,
    private readonly driver: Driver,
    private readonly states: States,
    private readonly clock: Clock,
  ) {
    this.otherKeys$ = states
      .follow$([changes.peers, keyIdsEntry], () => this.#otherKeys())
      .pipe(distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)))
  }

  /** Resolves with the first list of keys, at once if the node needs none. Rejects with a `ConfigError` if that list is not valid. */
  open(): Promise<void> {
    return (this.#opening ??= new Promise((resolve, reject) => {
      if (this.config.keys === undefined) return resolve()
      const fail = (why: string): void => {
        if (this.#keyring === undefined) reject(new ConfigError(`option "encryptionKeys" ${why}`))
        else this.#report(`${why}; the keys from before stay in use`)
      }
      const lists$ = this.config.keys().pipe(map(readKeys))
      const subscription = lists$.subscribe({
        next: (keys) => {
          if (isLeft(keys)) return fail(keys.left)
          if (this.#keyring === undefined) this.#keyring = new Keyring(keys.right)
          else this.#keyring.keys = keys.right
          this.publish()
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
    }))
  }

  /** The keys in use; `undefined` for a node without keys. Throws a `ConfigError` if the first list has not arrived. */
  get keyring(): Keyring | undefined {
    void this.open().catch(() => undefined) // a simulation starts synchronously, without `open`
    if (this.config.keys === undefined || this.#keyring !== undefined) return this.#keyring
    throw new ConfigError('option "encryptionKeys" is a stream that has not emitted a list yet')
  }

  /** Publishes the key ids, at the start and after each change. */
  publish(): void {
    const { driver } = this
    if (this.#keyring === undefined || driver.node === undefined) return
    driver.queue.run(() => this.states.change(keyIdsEntry)) // flow control may delay the write, but not `otherKeys$`
    driver.command({ kind: 'set', key: keyIdsEntry, value: this.#ids, expiresInMs: Infinity })
  }

  close(): void {
    try {
      this.#subscription.unsubscribe()
    } catch {
      this.#report('is a stream whose teardown threw: catch errors in it')
    }
  }

  #report(problem: string): void {
    this.driver.report({ kind: 'keys', message: `option "encryptionKeys" ${problem}` })
  }

  get #ids(): readonly KeyId[] {
    return this.#keyring?.keys.map(idOf) ?? [plain]
  }

  /** A node without the option `encryptionKeys` publishes nothing. */
  #otherKeys(): ReadonlyMap<PeerName, readonly KeyId[]> {
    const others = new Map<PeerName, readonly KeyId[]>()
    for (const { name, entries } of this.driver.node?.peers.live ?? []) {
      const published = entries.live(keyIdsEntry, this.clock().monotonicMs)?.value
      const ids = keyIds.is(published) ? [...published] : [plain]
      if (!jsonEqual(ids, this.#ids)) others.set(name, ids)
    }
    return others
  }
}

/**
 * The entry under which a node with keys publishes their ids, in order. Applications neither see nor write it. One byte, as every
 * node accepts keys of one byte.
 */
const keyIdsEntry = '\0'
const keyIds = t.array(t.string)
