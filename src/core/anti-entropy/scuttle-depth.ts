import { pickSome, randomBelow } from '../lib/random.js'
import type { Delta, DeltaEntry } from '../protocol/message.js'
import type { Sizes } from '../protocol/sizes.js'
import { isBacklog } from '../state/backlog.js'
import { ageMs, type PeerState } from '../state/peer-state.js'
import { deltaEntryOf } from '../state/entry.js'
import type { Context } from '../step.js'
import type { MissingDelta } from './missing-delta.js'
import { randomOrderOneIn } from '../tuning.js'

/** The deltas of a message. */
export interface Packed {
  readonly deltas: Delta[]
  /** Whether recent writes did not fit: this is congestion. */
  readonly isCut: boolean
}

/**
 * Packs missing deltas into `budget` bytes in Scuttlebutt's *scuttle-depth* order: the peer with the most missing writes comes first
 * (van Renesse et al. 2008, section 3.2). Under load this order keeps copies the least stale.
 *
 * - A delta ends between two versions, so that the receiver has a complete copy up to there.
 * - Backlog, such as the state for a new node, gets at most half of the message while recent writes wait.
 * - Each unknown peer is introduced, even if its writes do not fit.
 * - Some messages are packed in random order. The receiver may have no capacity for the peer that always comes first, and would get no
 *   other.
 */
export const packDepthFirst = (
  missing: readonly MissingDelta[],
  budget: number,
  context: Pick<Context, 'sizes' | 'random' | 'now' | 'settings'>,
): Packed => {
  const { sizes, random, now } = context
  const packing = new Packing(budget, sizes, now.monotonicMs, entryRoomBytes(context.settings))
  const isBacklogOf = (delta: MissingDelta): boolean => isBacklog(delta, context)
  if (bytesOf(missing, sizes, budget) > budget && randomBelow(random, randomOrderOneIn) === 0) {
    packing.add(pickSome(random, missing, missing.length), budget, { introduces: false })
    const recent = missing.filter((delta) => delta.fromVersion > 0 && !isBacklogOf(delta))
    packing.isCut = bytesOf(recent, sizes, budget) > budget
    return packing
  }
  const depthOf = ({ peer, fromVersion }: MissingDelta): number => peer.entries.depthSince(fromVersion)
  const deepestFirst = missing
    .map((delta) => ({ delta, depth: depthOf(delta) }))
    .sort((a, b) => b.depth - a.depth)
    .map(({ delta }) => delta)
  const backlog = deepestFirst.filter(isBacklogOf)
  const recent = deepestFirst.filter((delta) => !isBacklogOf(delta))
  const recentBytes = backlog.length === 0 ? 0 : bytesOf(recent, sizes, budget)
  packing.add(backlog, Math.max(budget / 2, budget - recentBytes, minUsefulBytes(backlog[0], sizes)))
  packing.isCut = packing.add(recent, budget)
  return packing
}

class Packing implements Packed {
  readonly deltas: Delta[] = []
  isCut = false
  #bytesLeft: number

  constructor(
    budget: number,
    private readonly sizes: Sizes,
    private readonly nowMs: number,
    private readonly roomBytes: number,
  ) {
    this.#bytesLeft = budget
  }

  /**
   * Adds deltas in their order, up to `limit` bytes. `introduces`: reserves space to introduce the unknown peers among them. Returns
   * whether writes of a peer that the receiver knows did not fit.
   */
  add(missing: readonly MissingDelta[], limit: number, { introduces = true } = {}): boolean {
    const introductionBytes = ({ isUnknownPeer, peer }: MissingDelta): number =>
      introduces && isUnknownPeer === true ? this.sizes.deltaHeader(peer) : 0
    let isCut = false
    let bytesLeft = Math.min(this.#bytesLeft, limit)
    let reserved = missing.reduce((sum, delta) => sum + introductionBytes(delta), 0)
    for (const delta of missing) {
      const introduction = introductionBytes(delta)
      reserved -= introduction
      const budget = Math.min(bytesLeft, Math.max(introduction, bytesLeft - reserved))
      const packed = packDelta(delta, budget, this.sizes, this.nowMs, this.roomBytes)
      if (packed?.delta.toVersion !== delta.peer.maxVersion && delta.fromVersion > 0) isCut = true
      if (packed === undefined) continue
      this.deltas.push(packed.delta)
      bytesLeft -= packed.bytes
      this.#bytesLeft -= packed.bytes
    }
    return isCut
  }
}

/** The size of the first delta with one entry. With less, a new node would make no progress while recent writes always wait. */
const minUsefulBytes = (first: MissingDelta | undefined, sizes: Sizes): number => {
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
export const entryRoomBytes = ({ maxEntryBytes, maxMessageBytes }: Context['settings']): number =>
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
  const isComplete = peer.entries.eachSince(fromVersion, (entry) => {
    if (bytes + Math.min(entry.bytes, roomBytes) > budget) return false
    entries.push(deltaEntryOf(entry, nowMs, sizes))
    bytes += entry.bytes
    return true
  })
  if (!isComplete && entries.length === 0 && !isWholeMap) return undefined
  const toVersion = isComplete ? peer.maxVersion : (entries.at(-1)?.version ?? fromVersion)
  return { delta: deltaOf(peer, fromVersion, toVersion, entries, nowMs), bytes }
}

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
