import { pickSome, randomBelow } from '../../../../lib/pure/random.js'
import type { Environment } from '../environment.js'
import { deltaEntryOf, type Entry, isCut } from '../maps/entry.js'
import { announcementOf, type PeerState } from '../maps/peer-state.js'
import type { Delta, DeltaEntry } from '../messages/message.js'
import type { Sizes } from '../messages/codec.js'
import type { MissingDelta } from './comparison.js'

/** If not everything fits into a message, one message in this many is packed in random order. */
const randomOrderOneIn = 16

/** The most bytes of one peer's writes in a message of an exchange, unless a single entry is larger. */
const maxExchangedBytes = 4096

type DeltaPacking = Pick<Environment, 'sizes' | 'random' | 'now' | 'settings'>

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
export const packDepthFirst = (missing: readonly MissingDelta[], budget: number, state: DeltaPacking): Delta[] => {
  const depthOf = ({ peer, fromVersion }: MissingDelta): number => peer.entries.depthSince(fromVersion)
  const deepestFirst = missing.toSorted((a, b) => depthOf(b) - depthOf(a))
  const deltas = packInOrder(deepestFirst, budget, state, maxExchangedBytes)
  const hasAll = deltas.length === missing.length && !deltas.some(isCut)
  if (hasAll || randomBelow(state.random, randomOrderOneIn) > 0) return deltas
  return packInOrder(pickSome(state.random, missing, missing.length), budget, state, maxExchangedBytes)
}

/** Packs missing deltas in their order, and reserves space to introduce the unknown peers among them. */
export const packInOrder = (
  missing: readonly MissingDelta[],
  budget: number,
  { sizes, now, settings }: DeltaPacking,
  maxDeltaBytes = Infinity,
): Delta[] => {
  const introductionBytes = ({ isUnknownPeer, peer }: MissingDelta): number =>
    isUnknownPeer === true ? sizes.deltaHeader(peer) : 0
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

/** The size of a delta with its first entry. With less space, the receiver would make no progress. */
export const minUsefulBytes = ({ peer, fromVersion }: MissingDelta, sizes: Sizes): number => {
  const [first] = entriesToSend(peer, fromVersion)
  return sizes.deltaHeader(peer) + (first?.bytes ?? 0)
}

/** An entry that a resync has not confirmed may be deleted, and the receiver would never get its tombstone. */
function* entriesToSend({ entries, old }: PeerState, fromVersion: number): Iterable<Entry> {
  for (const entry of entries.since(fromVersion)) if (old?.isUnconfirmed(entry) !== true) yield entry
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
  let toVersion = peer.maxVersion
  for (const entry of entriesToSend(peer, fromVersion)) {
    if (bytes + Math.min(entry.bytes, roomBytes) > budget || peer.withholds?.(entry) === true) {
      if (entries.length === 0 && !isWholeMap) return undefined
      toVersion = entries.at(-1)?.version ?? fromVersion
      break
    }
    entries.push(deltaEntryOf(entry, nowMs, sizes))
    bytes += entry.bytes
  }
  return { delta: { ...announcementOf(peer, nowMs), fromVersion, toVersion, entries }, bytes }
}
