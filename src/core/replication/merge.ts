import { isSameAddress } from '../lib/address.js'
import type { Change } from '../state/maps/entry.js'
import type { Delta, DigestRow, PeerName, Sender } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { failedProbesOf, recordFalseAlarm } from '../state/peers/phi-of-peer.js'
import type { Replica } from '../state/peers/replica.js'
import { declareLeft, introduce, recover } from '../state/peers/status-changes.js'
import { acceptsDelta, acceptsRow, isLongGone, type Sighting } from './acceptance.js'
import { applyDelta } from './apply-delta.js'

/** One thing that a row or a delta has changed about a peer. */
export type PeerChange = { readonly peer: Replica } & (
  | { readonly kind: 'introduced' | 'left' | 'recovered' }
  /** A heartbeat of the peer has refuted a suspicion. */
  | { readonly kind: 'refuted' }
  /** The sender has declared the peer failed, and this node has not. */
  | { readonly kind: 'reported-failed' }
  /** The replica has a higher version. `entries`: the keys that changed. */
  | { readonly kind: 'written'; readonly entries: readonly Change[] }
)

/** The parts of the state that a merge reads and changes. */
export type MergeState = State<'own' | 'peers' | 'deadlines' | 'lossRate' | 'health'>

/**
 * Takes the address from a message of the peer itself, or from a newer copy of its state.
 *
 * @param rows Those of the message. An old version of the peer shows that the message was delayed, and may predate a move.
 */
export const mergeAddress = (
  { peers, journal }: State<'peers'>,
  { name, generation, address }: Sender,
  rows: readonly DigestRow[] = [],
): void => {
  const replica = peers.get(name)
  if (replica?.generation !== generation || isSameAddress(replica.address, address)) return
  if (rows.some((row) => row.name === name && row.maxVersion < replica.heardVersion)) return
  replica.address = address
  journal.emit({ kind: 'peers' })
}

/** Merges heartbeat, status and age of a row. A row adds no peer: the node notes the name, and requests its state. */
export const mergeRow = (state: MergeState, row: DigestRow, sender: PeerName): readonly PeerChange[] => {
  if (row.generation === 0 || isLongGone(state, row, sender)) return none
  const peer = state.peers.get(row.name)
  if (peer?.generation !== row.generation) {
    if (acceptsRow(state, row, sender)) state.peers.request(row.name)
    return none
  }
  peer.heardOf(row.maxVersion, state.now.monotonicMs)
  return mergeSighting(state, peer, row, sender)
}

/** Merges a delta, which may add or restart a peer. */
export const mergeDelta = (state: MergeState, delta: Delta, sender: PeerName): readonly PeerChange[] => {
  if (!acceptsDelta(state, delta, sender)) return none
  const known = state.peers.get(delta.name)
  if (known?.generation !== delta.generation) {
    const peer = introduce(state, delta, sender)
    return [{ kind: 'introduced', peer }, ...mergeEntries(state, peer, delta)]
  }
  if (delta.senderMaxVersion > known.maxVersion) mergeAddress(state, delta)
  // Subscribers see a peer recover before its writes, and leave after them.
  return delta.status === 'left'
    ? [...mergeEntries(state, known, delta), ...mergeSighting(state, known, delta, sender)]
    : [...mergeSighting(state, known, delta, sender), ...mergeEntries(state, known, delta)]
}

/** Revives a failed peer that is alive in a delta. That comes before all deltas of a message, which may remove failed peers to get capacity. */
export const mergeRevival = (
  state: MergeState,
  { name, generation, status, heartbeat }: Delta,
): readonly PeerChange[] => {
  const peer = state.peers.get(name)
  const isRevival = peer?.status === 'failed' && peer.generation === generation && status === 'alive'
  return isRevival ? mergeHeartbeat(state, peer, heartbeat) : none
}

const none: readonly PeerChange[] = []

const mergeEntries = (state: MergeState, peer: Replica, delta: Delta): readonly PeerChange[] => {
  const { maxVersion } = peer
  const entries = applyDelta(state, peer, delta)
  return peer.maxVersion > maxVersion ? [{ kind: 'written', peer, entries }] : none
}

/** A newer heartbeat is a sign of life, unless its sender reports the peer as failed. */
const mergeSighting = (
  state: MergeState,
  peer: Replica,
  sighting: Sighting,
  sender: PeerName,
): readonly PeerChange[] => {
  const { status, heartbeat, ageMs } = sighting
  const sinceMs = state.now.monotonicMs - ageMs
  if (peer.status === 'left') {
    if (status === 'left') peer.statusSinceMs = Math.min(peer.statusSinceMs, sinceMs)
    return none
  }
  if (status === 'alive') return mergeHeartbeat(state, peer, heartbeat)
  const isNewer = heartbeat > peer.heartbeat
  const refutation = isNewer ? takeHeartbeat(state, peer, heartbeat) : none
  if (status === 'left') {
    declareLeft(state, peer, sinceMs)
    return [{ kind: 'left', peer }]
  }
  if (peer.status === 'failed') {
    // The greatest age counts: otherwise each new node would start a new grace time.
    peer.statusSinceMs = isNewer ? sinceMs : Math.min(peer.statusSinceMs, sinceMs)
    return refutation
  }
  if (heartbeat < peer.heartbeat) return none
  failedProbesOf(state, peer).reportedFailedBy.add(sender)
  return [...refutation, { kind: 'reported-failed', peer }]
}

const mergeHeartbeat = (state: MergeState, peer: Replica, heartbeat: number): readonly PeerChange[] => {
  if (heartbeat <= peer.heartbeat) return none
  // Other nodes still pass on the last heartbeats of a crashed peer, so only one that refutes the suspicion ends a failure.
  if (peer.status === 'failed' && peer.suspicion?.isRefutedBy(heartbeat) === false) return none
  const refutation = takeHeartbeat(state, peer, heartbeat)
  peer.intervals.arrived(state.now.awakeMs, state.health.backlogUntilMs)
  if (heartbeat > (peer.failedProbes?.staleHeartbeat ?? 0)) peer.failedProbes = undefined
  if (peer.status === 'alive') return refutation
  recover(state, peer)
  return [...refutation, { kind: 'recovered', peer }]
}

/** A heartbeat above that of the suspicion refutes it. */
const takeHeartbeat = (state: MergeState, peer: Replica, heartbeat: number): readonly PeerChange[] => {
  peer.heartbeat = heartbeat
  if (peer.suspicion?.isRefutedBy(heartbeat) !== true) return none
  peer.clearDoubts()
  recordFalseAlarm(state, peer)
  state.peers.refutedMs = state.now.awakeMs
  return [{ kind: 'refuted', peer }]
}
