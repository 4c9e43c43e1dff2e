// The row that lists the seeds of a cluster, and the rules by which a node changes it. docs/internals/protocol.md explains them.
import * as t from 'io-ts'
import { formatAddress } from '../core/lib/address.js'
import type { Peer } from '../index.js'
import { Format } from '../lib/format.js'

export const seedsFormat = new Format('store-seeds', 1)
/** The id of the row is the name of the cluster, so clusters that share a store stay apart. */
export const seedsType = 'grapevine-rx:seeds'

/** A member lists itself unless this many of its live peers are listed. Each side of a split therefore has entries of its own. */
const wantedEntries = 5
/** Bounds the row if many members are cut off from each other. The entry that was renewed longest ago goes first. */
const maxEntries = 32

const seedEntry = t.intersection([
  t.type({
    /** The advertised `host:port`. */
    address: t.string,
    /** The version of the row that last renewed the entry. */
    renewal: t.number,
  }),
  /** A random id of the process that renews it. An entry that a leaving peer has written has none. */
  t.partial({ processId: t.number }),
])

export type SeedEntry = t.TypeOf<typeof seedEntry>

export const seedRowState = t.type({ format: t.literal(seedsFormat.version), entries: t.readonlyArray(seedEntry) })

/** What a node knows when it decides about the row. */
export interface SeedView {
  /** The entry with which this node would list itself. */
  readonly own: SeedEntry
  readonly isListed: boolean
  /** The unexpired entries at other addresses. */
  readonly others: readonly SeedEntry[]
  /** Whether all of those have missed a renewal. */
  readonly areOthersOverdue: boolean
  readonly peers: readonly Peer[]
}

/** Returns the entries to save, or `undefined` to leave the row as it is. */
export type SeedRule = (view: SeedView) => readonly SeedEntry[] | undefined

/**
 * Only a node that finds no other entry lists itself before it has joined, so the compare-and-set elects one founder.
 *
 * Members may also miss their renewals because the database takes no writes. Saving overdue entries unchanged tests that: a failure
 * restarts their expiry.
 */
export const whileJoining: SeedRule = ({ own, others, areOthersOverdue }) => {
  if (others.length === 0) return [own]
  return areOthersOverdue ? others : undefined
}

/** The entry of a failed peer stays until it expires, because that peer may run on the other side of a partition. */
export const asMember: SeedRule = (view) => {
  const entries = withoutLeftPeers(view)
  if (countLive(entries, view.peers) < wantedEntries) return [...entries, view.own].slice(-maxEntries)
  return view.isListed ? entries : undefined
}

/** The last listed member lists a live peer in its place. The last member of all empties the row, so the next start need not wait. */
export const whenLeaving: SeedRule = (view) => {
  const entries = withoutLeftPeers(view)
  if (countLive(entries, view.peers) > 0) return view.isListed ? entries : undefined
  const live = view.peers.filter(({ status }) => status === 'alive')
  const successor = live.find(({ isDraining }) => !isDraining) ?? live[0]
  if (successor === undefined) return entries
  return [...entries, { address: formatAddress(successor.address), renewal: view.own.renewal }]
}

const addressesOf = (peers: readonly Peer[], status: Peer['status']): ReadonlySet<string> =>
  new Set(peers.filter((peer) => peer.status === status).map(({ address }) => formatAddress(address)))

const countLive = (entries: readonly SeedEntry[], peers: readonly Peer[]): number => {
  const live = addressesOf(peers, 'alive')
  return entries.filter(({ address }) => live.has(address)).length
}

/** A new process with another name may have the address of one that has left. */
const withoutLeftPeers = ({ others, peers }: SeedView): readonly SeedEntry[] => {
  const live = addressesOf(peers, 'alive')
  const left = addressesOf(peers, 'left')
  return others.filter(({ address }) => live.has(address) || !left.has(address))
}

/** A longer gap between two reads may hide an outage, during which no member could renew its entry. */
const maxReadGapMs = 10_000

/** For how long this node has seen each entry unchanged. It uses only its own monotonic clock, so wrong wall clocks do no harm. */
export class EntryAges {
  #firstReadMs = new Map<string, number>()
  #lastReadMs = -Infinity

  record(entries: readonly SeedEntry[], nowMs: number): void {
    if (nowMs - this.#lastReadMs > maxReadGapMs) this.reset()
    this.#firstReadMs = new Map(entries.map(keyOf).map((key) => [key, this.#firstReadMs.get(key) ?? nowMs]))
    this.#lastReadMs = nowMs
  }

  ageMs(entry: SeedEntry): number {
    return this.#lastReadMs - (this.#firstReadMs.get(keyOf(entry)) ?? this.#lastReadMs)
  }

  reset(): void {
    this.#firstReadMs.clear()
  }
}

const keyOf = ({ address, renewal }: SeedEntry): string => `${address} ${renewal}`
