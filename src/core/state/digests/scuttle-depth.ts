import { pickSome, randomBelow } from '../../lib/random.js'
import type { Delta, DeltaEntry } from '../messages/message.js'
import type { Sizes } from '../messages/sizes.js'
import { ageMs, isStarting, type PeerState } from '../maps/peer-state.js'
import { deltaEntryOf } from '../maps/entry.js'
import type { Environment } from '../environment.js'
import type { MissingDelta } from './comparison.js'
import { maxExchangedBytes, randomOrderOneIn } from '../tuning.js'

/**
 * Packs missing deltas into `budget` bytes in Scuttlebutt's *scuttle-depth* order: the peer with the most missing writes comes first
 * (van Renesse et al. 2008, section 3.2). Under load this order keeps copies the least stale.
 *
 * - A delta ends between two versions, so that the receiver has a complete copy up to there.
 * - A delta has at most `maxExchangedBytes`. The receiver pulls the rest at its own pace, so that a reply stays small.
 * - Each unknown peer is introduced, even if its writes do not fit.
 * - Some messages are packed in random order. The receiver may have no capacity for the peer that always comes first, and would get no
 *   other.
 */
export const packDepthFirst = (
  missing: readonly MissingDelta[],
  budget: number,
  environment: Pick<Environment, 'sizes' | 'random' | 'now' | 'settings'>,
): Delta[] => {
  const { sizes, random } = environment
  const maxDeltaBytes = maxExchangedBytes
  if (bytesOf(missing, sizes, budget) > budget && randomBelow(random, randomOrderOneIn) === 0) {
    return packInOrder(pickSome(random, missing, missing.length), budget, environment, {
      introduces: false,
      maxDeltaBytes,
    })
  }
  const deepestFirst = missing
    .map((delta) => ({ delta, depth: delta.peer.entries.depthSince(delta.fromVersion) }))
    .sort((a, b) => b.depth - a.depth)
    .map(({ delta }) => delta)
  return packInOrder(deepestFirst, budget, environment, { maxDeltaBytes })
}

/** Packs missing deltas in their order. `introduces`: reserves space to introduce the unknown peers among them. */
export const packInOrder = (
  missing: readonly MissingDelta[],
  budget: number,
  { sizes, now, settings }: Pick<Environment, 'sizes' | 'now' | 'settings'>,
  { introduces = true, maxDeltaBytes = Infinity } = {},
): Delta[] => {
  const introductionBytes = ({ isUnknownPeer, peer }: MissingDelta): number =>
    introduces && isUnknownPeer === true ? sizes.deltaHeader(peer) : 0
  const deltas: Delta[] = []
  let bytesLeft = budget
  let reserved = missing.reduce((sum, delta) => sum + introductionBytes(delta), 0)
  for (const delta of missing) {
    const introduction = introductionBytes(delta)
    reserved -= introduction
    const share = Math.min(
      bytesLeft,
      Math.max(introduction, bytesLeft - reserved),
      Math.max(maxDeltaBytes, minUsefulBytes(delta, sizes)),
    )
    const packed = packDelta(delta, share, sizes, now.monotonicMs, entryRoomBytes(settings))
    if (packed === undefined) continue
    deltas.push(packed.delta)
    bytesLeft -= packed.bytes
  }
  return deltas
}

/** The size of the first delta with one entry. With less space, the receiver would make no progress. */
export const minUsefulBytes = (first: MissingDelta | undefined, sizes: Sizes): number => {
  if (first === undefined) return 0
  let bytes = sizes.deltaHeader(first.peer)
  first.peer.entries.eachSince(first.fromVersion, (entry) => {
    bytes += entry.bytes
    return false
  })
  return bytes
}

/**
 * The free space in which any entry may start. A peer with higher limits can write entries that fit into no message of this node,
 * and would block all later ones. Such an entry overflows its message instead, and is the last one in it.
 */
export const entryRoomBytes = ({ maxEntryBytes, maxMessageBytes }: Environment['settings']): number =>
  Math.max(maxEntryBytes, maxMessageBytes / 4)

/**
 * Packs one delta into `budget` bytes and cuts it if necessary; `undefined` if it would tell the receiver nothing.
 *
 * @param roomBytes See `entryRoomBytes`. By default no entry overflows the budget.
 */
export const packDelta = (
  { peer, fromVersion, isWholeMap }: MissingDelta,
  budget: number,
  sizes: Sizes,
  nowMs: number,
  roomBytes = Infinity,
): { delta: Delta; bytes: number } | undefined => {
  let bytes = sizes.deltaHeader(peer)
  if (bytes > budget) return undefined
  const entries: DeltaEntry[] = []
  // While a resync is merged, the map has entries above the max version.
  const isComplete =
    fromVersion >= peer.maxVersion ||
    peer.entries.eachSince(fromVersion, (entry) => {
      if (bytes + Math.min(entry.bytes, roomBytes) > budget) return false
      entries.push(deltaEntryOf(entry, nowMs, sizes))
      bytes += entry.bytes
      return true
    })
  if (!isComplete && entries.length === 0 && !isWholeMap) return undefined
  const toVersion = isComplete ? peer.maxVersion : (entries.at(-1)?.version ?? fromVersion)
  return { delta: deltaOf(peer, fromVersion, toVersion, entries, nowMs), bytes }
}

/** A delta without entries. It tells the address, the heartbeat, the status and the max version of a peer. */
export const announcementOf = (peer: PeerState, nowMs: number): Delta =>
  deltaOf(peer, peer.maxVersion, peer.maxVersion, [], nowMs)

/** The delta of a peer with these entries. */
export const deltaOf = (
  peer: PeerState,
  fromVersion: number,
  toVersion: number,
  entries: readonly DeltaEntry[],
  nowMs: number,
): Delta => ({
  name: peer.name,
  address: peer.address,
  generation: peer.generation,
  heartbeat: peer.heartbeat,
  status: peer.status,
  ageMs: ageMs(peer, nowMs),
  isStarting: (peer.status === 'alive' && isStarting(peer)) || undefined,
  fromVersion,
  gcVersion: peer.gcVersion,
  toVersion,
  senderMaxVersion: peer.maxVersion,
  entries,
})

/** The size of all deltas; some number above `limit` if they take more than that. */
const bytesOf = (missing: readonly MissingDelta[], sizes: Sizes, limit: number): number => {
  let bytes = 0
  for (const { peer, fromVersion } of missing) {
    bytes += sizes.deltaHeader(peer)
    peer.entries.eachSince(fromVersion, (entry) => (bytes += entry.bytes) <= limit)
    if (bytes > limit) break
  }
  return bytes
}
