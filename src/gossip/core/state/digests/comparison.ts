import { isSameAddress } from '../../../../lib/pure/address.js'
import { ageMs, digestGcVersion, digestMaxVersion, digestRowOf, type PeerState } from '../maps/peer-state.js'
import type { Delta, DigestMessage, DigestRow, PeerName, Status } from '../messages/message.js'
import type { State } from '../node-state.js'
import type { PeerTable } from '../peers/peer-table.js'
import { type Digest, requestRow } from './digest.js'

/** What another node lacks of a peer's state. */
export interface MissingDelta {
  readonly peer: PeerState
  /** The other node has all versions up to this one. 0 if it lacks tombstones that were collected, and needs a resync. */
  readonly fromVersion: number
  /** Whether the other node needs the whole map. */
  readonly isWholeMap: boolean
  /** Set if the other node does not know this generation of the peer. */
  readonly isUnknownPeer?: true
}

/**
 * Compares the rows of another node with the state of this one. The sender of a complete digest lacks all peers that it does not list.
 * The sender of a partial digest lacks the unlisted peers in its range of names, if it has one.
 */
export const compare = (
  { own, peers, now }: State<'own' | 'peers'>,
  {
    rows,
    declined = [],
    complete = false,
    rangeRows = 0,
  }: Pick<Digest, 'rows' | 'declined' | 'rangeRows'> & { readonly complete?: boolean },
) => {
  /** Rows that request what this node lacks. */
  const requests: DigestRow[] = []
  /**
   * Rows of peers of which this node knows a newer heartbeat or status, or writes that the other node declines. That node may be pulling
   * them from a partial copy, and must learn how many there are.
   */
  const newer: DigestRow[] = []
  const missing: MissingDelta[] = []
  for (const row of rows) {
    const peer = peers.stateOf(row.name)
    if (peer === undefined || !peers.isGossiped(peer)) {
      if (row.generation !== 0 && peers.requested.has(row.name)) requests.push(requestRow(row.name))
      // A node that wakes from a long pause would otherwise see the last deletions of that peer as expiries.
      const lastWrites = peer?.generation === row.generation ? missingDelta(peer, row) : undefined
      if (lastWrites !== undefined && !declined.includes(row.name)) missing.push(lastWrites)
      continue
    }
    const delta = missingDelta(peer, row)
    // A later generation may have a smaller state, for which the other node has the capacity.
    const isDeclined = delta !== undefined && row.generation === peer.generation && declined.includes(row.name)
    if (delta !== undefined && !isDeclined) missing.push(delta)
    if (isBehind(peer, row)) requests.push(digestRowOf(peer, now.monotonicMs))
    else if (isStatusNewer(peer, row) || isDeclined) newer.push(digestRowOf(peer, now.monotonicMs))
  }
  if (complete || rangeRows > 0) {
    const range = rows.slice(-rangeRows)
    const listed = new Set(rows.map(({ name }) => name))
    const absent = [own, ...peers.gossiped].filter(
      ({ name }) => !listed.has(name) && (complete || isInRange(name, range)),
    )
    missing.push(...absent.flatMap((peer) => missingDelta(peer, undefined) ?? []))
  }
  return { requests, newer, missing }
}

/** Whether a name lies between the first and the last of these rows. The range may wrap around after the highest name. */
const isInRange = (name: PeerName, rows: readonly DigestRow[]): boolean => {
  const first = rows[0]?.name ?? ''
  const last = rows.at(-1)?.name ?? ''
  return first <= last ? first < name && name < last : first < name || name < last
}

/** What the sender of a digest row lacks of `peer`; `undefined` if a delta would tell it nothing. Without a row it lacks everything. */
export const missingDelta = (peer: PeerState, row: DigestRow | undefined): MissingDelta | undefined => {
  const isResyncing = peer.resync !== undefined
  if (row === undefined || row.generation < peer.generation) {
    // even an empty delta introduces the peer
    return { peer, fromVersion: isResyncing ? peer.maxVersion : 0, isWholeMap: true, isUnknownPeer: true }
  }
  // during a resync, the copy may still have values that the peer has deleted
  if (isResyncing || row.generation > peer.generation) return undefined
  // the sender resyncs to a version that this node does not have
  if (row.gcVersion > peer.maxVersion) return undefined
  if (row.maxVersion < peer.maxVersion) {
    const needsResync = row.maxVersion < peer.gcVersion && row.gcVersion < peer.gcVersion
    const isWholeMap = needsResync || row.maxVersion < row.gcVersion
    return { peer, fromVersion: needsResync ? 0 : row.maxVersion, isWholeMap }
  }
  // the maps are equal, but the sender does not know yet which tombstones it may drop
  const lacksGcVersion = row.maxVersion === peer.maxVersion && row.gcVersion < peer.gcVersion
  return lacksGcVersion ? { peer, fromVersion: row.maxVersion, isWholeMap: false } : undefined
}

export const isBehind = (peer: PeerState, row: DigestRow): boolean => {
  if (row.generation !== peer.generation) return row.generation > peer.generation
  const maxVersion = digestMaxVersion(peer)
  return row.maxVersion !== maxVersion ? row.maxVersion > maxVersion : row.gcVersion > digestGcVersion(peer)
}

export const isStatusNewer = (peer: PeerState, row: DigestRow): boolean =>
  peer.generation === row.generation &&
  (peer.heartbeat > row.heartbeat || (peer.status === 'left' && row.status !== 'left'))

/**
 * An empty delta that tells the initiator of an exchange about a generation under its name that outranks its current one.
 *
 * This happens after its clock went back, or after its machine was restored from a snapshot. This node no longer gossips the old
 * generation, but remembers it and would ignore the current one. The delta makes the initiator raise its generation.
 *
 * In the same way, a process that starts under the name of a live peer learns that peer's address, and can probe it (`incumbentChecks`).
 */
export const rememberedGeneration = ({ sender, rows }: DigestMessage, peers: PeerTable): Delta | undefined => {
  const { name, generation } = sender
  const known = peers.get(name)
  const isOlderAndAlive = known?.status === 'alive' && known.generation < generation
  if (isOlderAndAlive && !isSameAddress(known.address, sender.address)) return withoutEntries(known, 'alive')
  const heartbeat = rows.find((row) => row.name === name)?.heartbeat ?? 0
  const remembered = peers.ended(name)
  if (remembered === undefined || remembered.generation < generation) return undefined
  if (remembered.generation === generation && remembered.heartbeat <= heartbeat) return undefined
  return withoutEntries(remembered, remembered.status)
}

/**
 * The goodbyes that the sender of these rows or deltas has missed, and that no node gossips any more. Without them, a node that was paused
 * during a deploy would report the old processes as failed.
 */
export const missedGoodbyes = (heard: readonly (DigestRow | Delta)[], peers: PeerTable, nowMs: number): Delta[] =>
  heard.flatMap(({ name, generation, status }) => {
    const ended = status === 'left' ? undefined : peers.ended(name)
    if (ended?.status !== 'left' || ended.generation !== generation) return []
    return { ...withoutEntries(ended, 'left'), ageMs: ageMs(ended, nowMs) }
  })

const withoutEntries = (
  { name, address, generation, heartbeat }: Pick<Delta, 'name' | 'address' | 'generation' | 'heartbeat'>,
  status: Status,
): Delta => {
  const nothing = { fromVersion: 0, gcVersion: 0, toVersion: 0, senderMaxVersion: 0, entries: [] }
  return { name, address, generation, heartbeat, status, ageMs: 0, ...nothing }
}
