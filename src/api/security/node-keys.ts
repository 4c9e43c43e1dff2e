import * as t from 'io-ts'
import { isDeepStrictEqual } from 'node:util'
import { distinctUntilChanged, type Observable } from 'rxjs'
import type { Clock } from '../../core/lib/clock.js'
import type { PeerName } from '../../core/state/messages/message.js'
import type { Config } from '../options/config.js'
import type { KeyId } from '../../network/security/key.js'
import { idOf, type Keyring, plain } from '../../network/security/keyring.js'
import type { Driver } from '../driver.js'
import { changes, type States } from '../states.js'
import type { PeerTable } from '../../core/state/peers/peer-table.js'
import { jsonEqual } from '../../core/lib/json.js'
import { KeySource } from './key-source.js'

/** The keys of a node: follows those of its application, publishes their ids, and compares them with those of its peers. */
export class NodeKeys {
  /** Live peers whose keys differ from those of this node. See `Gossip.otherKeys$`. */
  readonly otherKeys$: Observable<ReadonlyMap<PeerName, readonly KeyId[]>>
  readonly #source: KeySource | undefined

  constructor(
    { keys }: Config,
    private readonly driver: Driver,
    private readonly states: States,
    private readonly clock: Clock,
  ) {
    if (keys !== undefined) this.#source = new KeySource(keys, () => this.publish(), driver.report)
    this.otherKeys$ = states
      .follow$([changes.peers, keyIdsEntry], () => this.#otherKeys())
      .pipe(distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)))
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

  /** Publishes the key ids, at the start and after each change. */
  publish(): void {
    const { driver } = this
    if (this.#source === undefined || driver.node === undefined) return
    driver.queue.run(() => this.states.change(keyIdsEntry)) // flow control may delay the write, but not `otherKeys$`
    driver.command({ kind: 'set', key: keyIdsEntry, value: this.#ids, expiresInMs: Infinity })
  }

  close(): void {
    this.#source?.close()
  }

  get #ids(): readonly KeyId[] {
    return this.#source === undefined ? [plain] : this.#source.keyring.keys.map(idOf)
  }

  #otherKeys(): ReadonlyMap<PeerName, readonly KeyId[]> {
    const { node } = this.driver
    if (node === undefined) return new Map<PeerName, readonly KeyId[]>()
    return peersWithOtherKeys(node.peers, this.#ids, this.clock().monotonicMs)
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
