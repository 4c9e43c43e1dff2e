import type { PeerTable } from '../../core/membership/peer-table.js'
import type { PeerName } from '../../core/protocol/message.js'
import type { KeyId } from '../../network/security/key.js'
import { plain } from '../../network/security/keyring.js'

/**
 * The entry under which a node with keys publishes their ids, in order. Applications neither see nor write it. One byte, as every
 * node accepts keys of one byte.
 */
export const keyIdsEntry = '\0'

/** The live peers whose keys, or their order, differ from those of this node, with the ids of theirs. */
export const peersWithOtherKeys = (
  table: PeerTable,
  own: readonly KeyId[],
  nowMs: number,
): ReadonlyMap<PeerName, readonly KeyId[]> => {
  const others = new Map<PeerName, readonly KeyId[]>()
  for (const { name, entries } of table.live) {
    const ids = readIds(entries.live(keyIdsEntry, nowMs)?.value)
    if (!areSame(ids, own)) others.set(name, [...ids])
  }
  return others
}

/** Compares two results of `peersWithOtherKeys`. */
export const areSamePeers = (
  a: ReadonlyMap<PeerName, readonly KeyId[]>,
  b: ReadonlyMap<PeerName, readonly KeyId[]>,
): boolean => a.size === b.size && [...a].every(([name, ids]) => areSame(ids, b.get(name) ?? []))

/** A node without the option `encryptionKeys` publishes nothing. */
const readIds = (published: unknown): readonly KeyId[] =>
  Array.isArray(published) && published.every(isText) ? published : [plain]

const isText = (value: unknown): value is string => typeof value === 'string'

const areSame = (a: readonly KeyId[], b: readonly KeyId[]): boolean =>
  a.length === b.length && a.every((id, i) => id === b[i])
