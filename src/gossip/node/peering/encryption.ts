import { isDeepStrictEqual } from 'node:util'
import { isLeft, left } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import { catchError, defaultIfEmpty, distinctUntilChanged, map, type Observable, of } from 'rxjs'
import { formatAddress, isSameAddress } from '../../../lib/pure/address.js'
import { jsonEqual } from '../../../lib/pure/json.js'
import type { PeerName } from '../../core/state/messages/message.js'
import { ConfigError } from '../../../lib/errors.js'
import { idOf, type KeyId, Keyring, plain, readKeys } from '../../network/security/keyring.js'
import { type Sessions, sessionsOf } from '../../network/security/session.js'
import { jsonCodec } from '../../network/wire/codec.js'
import type { Driver } from '../runtime/driver.js'
import { withSafeTeardown$ } from '../../../lib/safe-teardown.js'
import { changes, type Streams } from '../runtime/streams.js'
import type { TrafficCounter } from '../contract/traffic.js'

/**
 * The reserved gossip key under which a node publishes the IDs of its encryption keys, in order. The name is a single
 * byte so that it's valid however low `maxKeyBytes` is set.
 */
const keyIdsEntry = '\0'
const keyIds = t.array(t.string)

/**
 * Tracks the encryption keys that the application supplies, publishes their IDs, and compares them with our peers' IDs.
 *
 * If a list is invalid or the stream errors, we keep the current keys. Messages and errors never quote what the stream
 * emitted or threw, since it may contain a key.
 */
export class Encryption {
  readonly otherKeys$: Observable<ReadonlyMap<PeerName, readonly KeyId[]>>
  #keyring: Keyring | undefined
  #opening: Promise<void> | undefined

  constructor(
    private readonly driver: Driver,
    private readonly streams: Streams,
  ) {
    this.otherKeys$ = streams
      .state$([changes.peers, keyIdsEntry], () => this.#otherKeys())
      .pipe(distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)))
  }

  /**
   * Resolves when the first key list arrives, or immediately if no keys are configured. Rejects with a `ConfigError` if
   * that list is invalid.
   */
  open(): Promise<void> {
    this.#opening ??= new Promise((resolve, reject) => {
      if (this.driver.config.keys === undefined) return resolve()
      const reportTeardown = (): void =>
        this.#report(`${keyStream} threw during teardown; catch errors in its teardown logic`)
      const lists$ = withSafeTeardown$(this.driver.config.keys(), reportTeardown).pipe(
        map(readKeys),
        map((keys) => (isLeft(keys) ? left(`option "encryptionKeys" ${keys.left}`) : keys)),
        defaultIfEmpty(left(`${keyStream} completed without emitting a list`)),
        catchError((cause: unknown) => of(left(streamFault(cause)))),
      )
      this.driver.follow(lists$, (keys) => {
        if (!isLeft(keys)) {
          this.#keyring ??= new Keyring(keys.right)
          this.#keyring.keys = keys.right
          this.publish()
          resolve()
        } else if (this.#keyring === undefined) reject(new ConfigError(keys.left))
        else this.#report(`${keys.left}; the previous keys remain in use`)
      })
    })
    return this.#opening
  }

  /**
   * The current keys, or `undefined` if none are configured. Throws a `ConfigError` if the first list hasn't arrived.
   */
  get keyring(): Keyring | undefined {
    void this.open().catch(() => undefined) // a simulation starts synchronously, without `open`
    if (this.driver.config.keys === undefined || this.#keyring !== undefined) return this.#keyring
    throw new ConfigError(`${keyStream} has not emitted a list yet`)
  }

  sessions(traffic: TrafficCounter): Sessions {
    const { driver } = this
    return sessionsOf({
      codec: jsonCodec(),
      keyring: this.keyring,
      isPeerAt: (address) =>
        [...(driver.node?.peers.all() ?? [])].some(
          (peer) => isSameAddress(peer.address, address) && (peer.status === 'alive' || !driver.node?.isSeed(address)),
        ),
      isOwnAddress: (address) => driver.node !== undefined && formatAddress(driver.node.address) === address,
      count: traffic.count,
    })
  }

  /** Publishes the key IDs, on startup and after every change. Does nothing if `encryptionKeys` isn't set. */
  publish(): void {
    const { driver } = this
    if (this.#keyring === undefined || driver.node === undefined) return
    driver.queue.run(() => this.streams.change(keyIdsEntry)) // update `otherKeys$` even if the write is delayed
    driver.command({ kind: 'set', key: keyIdsEntry, value: this.#ids, expiresInMs: Infinity })
  }

  #report(message: string): void {
    this.driver.report({ kind: 'keys', message })
  }

  get #ids(): readonly KeyId[] {
    return this.#keyring?.keys.map(idOf) ?? [plain]
  }

  #otherKeys(): ReadonlyMap<PeerName, readonly KeyId[]> {
    const others = new Map<PeerName, readonly KeyId[]>()
    for (const { name, entries } of this.driver.node?.peers.live ?? []) {
      const published = entries.live(keyIdsEntry, this.driver.environment.clock().monotonicMs)?.value
      const ids = keyIds.is(published) ? [...published] : [plain]
      if (!jsonEqual(ids, this.#ids)) others.set(name, ids)
    }
    return others
  }
}

const keyStream = 'the stream passed to option "encryptionKeys"'

const streamFault = (cause: unknown): string => {
  const name = cause instanceof Error ? cause.name : typeof cause
  return `${keyStream} failed with ${name}, so it cannot deliver new keys; catch errors inside the stream to keep it running`
}
