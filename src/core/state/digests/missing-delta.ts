import type { DigestRow } from '../messages/message.js'
import { digestGcVersion, digestMaxVersion, type PeerState } from '../maps/peer-state.js'

/**
 * What another node lacks of a peer's state.
 *
 * If `fromVersion` is 0 although the other node has a copy, it lacks tombstones that were collected, and builds the copy again (a
 * resync).
 */
export interface MissingDelta {
  readonly peer: PeerState
  /** The other node has all versions up to this one. */
  readonly fromVersion: number
  /** Whether the other node needs the whole map. */
  readonly isWholeMap: boolean
  /** Set if the other node does not know this generation of the peer. */
  readonly isUnknownPeer?: true
}

/** What the sender of a digest row lacks of `peer`; `undefined` if a delta would tell it nothing. Without a row it lacks everything. */
export const missingDelta = (peer: PeerState, row: DigestRow | undefined): MissingDelta | undefined => {
  const isResyncing = peer.resync !== undefined
  if (row === undefined || row.generation < peer.generation) {
    // even an empty delta introduces the peer
    return { peer, fromVersion: isResyncing ? peer.maxVersion : 0, isWholeMap: true, isUnknownPeer: true }
  }
  // a half-built copy would show a state that the peer never had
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

/** Whether the sender of `row` has writes of `peer` that this node lacks. */
export const isBehind = (peer: PeerState, row: DigestRow): boolean => {
  if (row.generation !== peer.generation) return row.generation > peer.generation
  const maxVersion = digestMaxVersion(peer)
  return row.maxVersion !== maxVersion ? row.maxVersion > maxVersion : row.gcVersion > digestGcVersion(peer)
}

/** Whether this node knows a newer heartbeat of the same generation, or that the peer left. */
export const isStatusNewer = (peer: PeerState, row: DigestRow): boolean =>
  peer.generation === row.generation &&
  (peer.heartbeat > row.heartbeat || (peer.status === 'left' && row.status !== 'left'))
