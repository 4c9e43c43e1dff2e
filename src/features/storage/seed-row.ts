// The row that lists a cluster's seeds, and the rules for updating it. See docs/internals/protocol.md#stored-seeds.
import * as t from 'io-ts'
import { formatAddress } from '../../lib/pure/address.js'
import type { Peer } from '../../gossip/index.js'
import { Format, isExiting } from '../../gossip/for-features.js'

export const seedsFormat = new Format('store-seeds', 1)
/** The row type for seeds. Rows are keyed by cluster name, so clusters that share a store stay separate. */
export const seedsType = 'grapevine-rx:seeds'

/**
 * A member adds itself to the row unless this many of its live peers are already listed. During a partition, peers on
 * the other side don't count as live, so each side lists its own members and the two sides can find each other again.
 */
const wantedEntries = 5
/** Replaces `wantedEntries` while a process is waiting to join, to improve its chances of reaching a member. */
const wantedEntriesForWaiting = 16
/** Caps the row's size when many processes can't reach each other. The least recently renewed entry is evicted. */
const maxEntries = 32

const seedEntry = t.intersection([
  t.type({
    /** The advertised `host:port`. */
    address: t.string,
    /** The row version that last renewed this entry. */
    renewal: t.number,
    /** The random id of the process that renews this entry. */
    processId: t.number,
  }),
  t.partial({
    /**
     * Set if the process hasn't reached a member yet. Members try to connect to a waiting process. Its entry doesn't
     * delay bootstrapping.
     */
    isWaiting: t.literal(true),
  }),
])

export type SeedEntry = t.TypeOf<typeof seedEntry>

export const isOfMember = ({ isWaiting }: SeedEntry): boolean => isWaiting !== true

export const seedRowState = t.type({ format: t.literal(seedsFormat.version), entries: t.readonlyArray(seedEntry) })

/** The information a node uses to decide how to update the row. */
export interface SeedView {
  /** The entry we'd add for ourselves. */
  readonly own: SeedEntry
  /** The unexpired entry with our address, if any. */
  readonly listed: SeedEntry | undefined
  /** The unexpired entries at other addresses. */
  readonly others: readonly SeedEntry[]
  /** Whether an earlier poll has given this node seeds to try. */
  readonly hasSeeds: boolean
  readonly peers: readonly Peer[]
}

/** Returns the entries to save, or `undefined` to leave the row as it is. */
export type SeedRule = (view: SeedView) => readonly SeedEntry[] | undefined

export const asObserver: SeedRule = () => undefined

/**
 * A joining node lists itself as a member only if no other member is listed, and then bootstraps the cluster. If
 * several nodes try at once, only one wins the compare-and-set, and the rest join it. If a node can't reach the listed
 * members, it adds a waiting entry in case they can connect to it instead.
 */
export const whileJoining: SeedRule = ({ own, listed, others, hasSeeds, peers }) => {
  if (!others.some(isOfMember)) return [...others, own].slice(-maxEntries)
  if (!hasSeeds || listed?.isWaiting === true) return undefined
  const wantsEntry = addressesOf(peers, 'alive').size === 0 && others.length < maxEntries
  if (wantsEntry) return [...others, { ...own, isWaiting: true }]
  // Remove any stale entry from an earlier process at our address, so others don't wait for it.
  return listed === undefined ? undefined : others
}

/**
 * Keeps enough live members listed. The entries of failed peers are kept until they expire, since those peers may just
 * be partitioned.
 */
export const asMember: SeedRule = (view) => {
  const entries = withoutLeftPeers(view)
  const wanted = entries.every(isOfMember) ? wantedEntries : wantedEntriesForWaiting
  if (countLive(entries, view.peers) < wanted) return [...entries, view.own].slice(-maxEntries)
  return view.listed === undefined ? undefined : entries
}

/**
 * The last member to leave empties the row, so the next startup doesn't have to wait for entries to expire. If peers
 * remain but none of them is listed, we keep our entry until one lists itself. Otherwise, a new node could find the row
 * empty and bootstrap a second cluster. We don't add an entry on a peer's behalf, because that peer may have just
 * started leaving too.
 */
export const whenLeaving: SeedRule = (view) => {
  const entries = withoutLeftPeers(view)
  if (countLive(entries, view.peers) > 0) return view.listed === undefined ? undefined : entries
  const hasStayingPeer = view.peers.some((peer) => peer.status === 'alive' && !isExiting(peer))
  return hasStayingPeer ? [...entries, view.own] : entries
}

const addressesOf = (peers: readonly Peer[], status: Peer['status']): ReadonlySet<string> =>
  new Set(peers.filter((peer) => peer.status === status).map(({ address }) => formatAddress(address)))

const countLive = (entries: readonly SeedEntry[], peers: readonly Peer[]): number => {
  const live = addressesOf(peers, 'alive')
  return entries.filter((entry) => isOfMember(entry) && live.has(entry.address)).length
}

/** Drops the entries of peers that have left, unless a new process has reused the address. */
const withoutLeftPeers = ({ others, peers }: SeedView): readonly SeedEntry[] => {
  const live = addressesOf(peers, 'alive')
  const left = addressesOf(peers, 'left')
  return others.filter(({ address, isWaiting = false }) => isWaiting || live.has(address) || !left.has(address))
}
