// The row that lists the seeds of a cluster, and the rules by which a node changes it. docs/internals/protocol.md explains them.
import * as t from 'io-ts'
import { formatAddress } from '../../lib/pure/address.js'
import type { Peer } from '../../gossip/index.js'
import { Format } from '../../gossip/for-features.js'

export const seedsFormat = new Format('store-seeds', 1)
/** The id of the row is the name of the cluster, so clusters that share a store stay apart. */
export const seedsType = 'grapevine-rx:seeds'

/** A member lists itself unless this many of its live peers are listed. Each side of a split therefore has entries of its own. */
const wantedEntries = 5
/** While a process waits, more members list themselves, because it may be able to reach one of them. */
const wantedEntriesForWaiting = 16
/** Bounds the row if many processes are cut off from each other. The entry that was renewed longest ago goes first. */
const maxEntries = 32

const seedEntry = t.intersection([
  t.type({
    /** The advertised `host:port`. */
    address: t.string,
    /** The version of the row that last renewed it. */
    renewal: t.number,
    /** A random id of the process that renews it. */
    processId: t.number,
  }),
  t.partial({
    /** Present if the process has reached no member. The members dial it, and it delays no bootstrap. */
    isWaiting: t.literal(true),
  }),
])

export type SeedEntry = t.TypeOf<typeof seedEntry>

export const isOfMember = ({ isWaiting }: SeedEntry): boolean => isWaiting !== true

export const seedRowState = t.type({ format: t.literal(seedsFormat.version), entries: t.readonlyArray(seedEntry) })

/** What a node knows when it decides about the row. */
export interface SeedView {
  /** The entry with which this node would list itself. */
  readonly own: SeedEntry
  /** The unexpired entry at the address of this node. */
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
 * Only a node that finds no member lists itself as one before it has joined, so the compare-and-set elects one founder. A node that
 * reaches no member leaves its address, because they may be able to reach it.
 */
export const whileJoining: SeedRule = ({ own, listed, others, hasSeeds, peers }) => {
  if (!others.some(isOfMember)) return [...others, own].slice(-maxEntries)
  if (!hasSeeds || listed?.isWaiting === true) return undefined
  const wantsEntry = addressesOf(peers, 'alive').size === 0 && others.length < maxEntries
  if (wantsEntry) return [...others, { ...own, isWaiting: true }]
  // An earlier process at this address has left its entry, for which others would wait.
  return listed === undefined ? undefined : others
}

/** The entry of a failed peer stays until it expires, because that peer may run on the other side of a partition. */
export const asMember: SeedRule = (view) => {
  const entries = withoutLeftPeers(view)
  const wanted = entries.every(isOfMember) ? wantedEntries : wantedEntriesForWaiting
  if (countLive(entries, view.peers) < wanted) return [...entries, view.own].slice(-maxEntries)
  return view.listed === undefined ? undefined : entries
}

/**
 * The last member of all empties the row, so the next start need not wait. While a peer stays, the last listed member keeps its entry
 * until another one is listed. It does not list that peer itself, because the peer may just have begun to leave, too.
 */
export const whenLeaving: SeedRule = (view) => {
  const entries = withoutLeftPeers(view)
  if (countLive(entries, view.peers) > 0) return view.listed === undefined ? undefined : entries
  const hasStayingPeer = view.peers.some(({ status, isDraining }) => status === 'alive' && !isDraining)
  return hasStayingPeer ? [...entries, view.own] : entries
}

const addressesOf = (peers: readonly Peer[], status: Peer['status']): ReadonlySet<string> =>
  new Set(peers.filter((peer) => peer.status === status).map(({ address }) => formatAddress(address)))

const countLive = (entries: readonly SeedEntry[], peers: readonly Peer[]): number => {
  const live = addressesOf(peers, 'alive')
  return entries.filter((entry) => isOfMember(entry) && live.has(entry.address)).length
}

/** A new process with another name may have the address of one that has left. */
const withoutLeftPeers = ({ others, peers }: SeedView): readonly SeedEntry[] => {
  const live = addressesOf(peers, 'alive')
  const left = addressesOf(peers, 'left')
  return others.filter(({ address, isWaiting = false }) => isWaiting || live.has(address) || !left.has(address))
}
