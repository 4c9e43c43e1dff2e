import * as t from 'io-ts'
import { isDeepStrictEqual } from 'node:util'
import { distinctUntilChanged, merge, type Observable, Subject } from 'rxjs'
import type { Clock } from '../../core/lib/clock.js'
import type { Diagnostic } from '../../core/events.js'
import type { PeerName } from '../../core/protocol/message.js'
import type { Effect } from '../../core/step.js'
import type { Config } from '../options/config.js'
import type { KeyId } from '../../network/security/key.js'
import { idOf, type Keyring, plain } from '../../network/security/keyring.js'
import { currentState } from '../../runtime/in-order.js'
import type { Running } from '../running.js'
import type { PeerTable } from '../../core/membership/peer-table.js'
import { jsonEqual } from '../../core/lib/json.js'
import { KeySource } from './key-source.js'

/** The keys of a node: follows those of its application, publishes their ids, and compares them with those of its peers. */
export class NodeKeys {
  /** Live peers whose keys differ from those of this node. See `Gossip.otherKeys$`. */
  readonly otherKeys$: Observable<ReadonlyMap<PeerName, readonly KeyId[]>>
  readonly #source: KeySource | undefined
  readonly #changes = new Subject<void>()
  #running: Running | undefined

  constructor(
    { keys }: Config,
    peerChanges$: Observable<void>,
    private readonly clock: Clock,
    report: (diagnostic: Diagnostic) => void,
  ) {
    if (keys !== undefined) this.#source = new KeySource(keys, () => this.#publish(), report)
    this.otherKeys$ = merge(this.#changes, peerChanges$).pipe(
      currentState(() => this.#otherKeys()),
      distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)),
    )
  }

  /** Resolves when there are keys, at once if the node needs none. */
  async open(): Promise<void> {
    await this.#source?.open()
  }

  /** The keys in use; `undefined` for a node without keys. Throws a `ConfigError` if the first list has not arrived. */
  get keyring(): Keyring | undefined {
    void this.#source?.open().catch(() => undefined) // a simulation starts synchronously, without `open`
    return this.#source?.keyring
  }

  /** Publishes the key ids, now and after each change. */
  run(running: Running): void {
    this.#running = running
    this.#publish()
  }

  /** Updates `otherKeys$` if the effect changes the key ids of a peer. */
  take(effect: Effect): void {
    // Stryker disable next-line ConditionalExpression: comparing after every effect gives the same result, only more slowly
    if (effect.kind === 'update' && effect.update.key === keyIdsEntry) this.#changes.next()
  }

  close(): void {
    this.#source?.close()
    this.#changes.complete()
  }

  get #ids(): readonly KeyId[] {
    return this.#source === undefined ? [plain] : this.#source.keyring.keys.map(idOf)
  }

  #publish(): void {
    if (this.#source === undefined || this.#running === undefined) return
    this.#running.command({ kind: 'set', key: keyIdsEntry, value: this.#ids, expiresInMs: Infinity })
    this.#changes.next()
  }

  #otherKeys(): ReadonlyMap<PeerName, readonly KeyId[]> {
    if (this.#running === undefined) return new Map<PeerName, readonly KeyId[]>()
    return peersWithOtherKeys(this.#running.node.peers, this.#ids, this.clock().monotonicMs)
  }
}

/**
 * The entry under which a node with keys publishes their ids, in order. Applications neither see nor write it. One byte, as every
 * node accepts keys of one byte.
 */
const keyIdsEntry = '\0'

/** The live peers whose keys, or their order, differ from those of this node, with the ids of theirs. */
const peersWithOtherKeys = (
  table: PeerTable,
  own: readonly KeyId[],
  nowMs: number,
): ReadonlyMap<PeerName, readonly KeyId[]> => {
  const others = new Map<PeerName, readonly KeyId[]>()
  for (const { name, entries } of table.live) {
    const ids = readIds(entries.live(keyIdsEntry, nowMs)?.value)
    if (!jsonEqual(ids, own)) others.set(name, ids)
  }
  return others
}

const keyIds = t.array(t.string)

/** A node without the option `encryptionKeys` publishes nothing. */
const readIds = (published: unknown): readonly KeyId[] => (keyIds.is(published) ? [...published] : [plain])
