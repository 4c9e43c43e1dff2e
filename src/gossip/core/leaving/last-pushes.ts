import { pack, type Push, type PushState } from '../replication/pushes.js'
import { reachesAllPeers, rumorBytes } from '../replication/rumors.js'
import type { Replica } from '../state/peers/replica.js'
import { maxWindowBytes } from '../state/tuning.js'
import { bytesBetween, fitsIn, sentVersionOf } from './last-writes.js'

/** The maximum number of messages that we send along with the goodbye to a target that hasn't acknowledged our writes. */
const maxLastPushes = 8

/** How many bytes the TCP transport queues per connection by default. It drops a connection that exceeds this. */
const sendQueueBytes = 2 * maxWindowBytes

/** The messages that we send to a target even if they exceed its send window, since we won't be around to answer pulls. */
export interface LastPushes {
  readonly peer: Replica
  /** The version that we assume the target has. */
  readonly fromVersion: number
  /** The writes that the target is likely to lack. They go ahead of the goodbye. */
  readonly unsent: readonly Push[]
  /** What's left for `resentPushes`. */
  readonly room: Room
}

/** Packs a target's last pushes. Together with the writes that may still be in flight, they fit in its send queue. */
export const lastPushesFor = (state: PushState, peer: Replica): LastPushes => {
  const { ackedVersion } = peer.sent
  const sentVersion = sentVersionOf(state, peer)
  // An earlier push may have been lost with its connection, so repeat the unacknowledged writes if that's cheap.
  const fromVersion = fitsIn(state, ackedVersion, rumorBytes(state)) ? ackedVersion : sentVersion
  const inFlightBytes = Math.min(maxWindowBytes, bytesBetween(state, ackedVersion, sentVersion, maxWindowBytes))
  const freeBytes = sendQueueBytes - inFlightBytes
  const unsent = packMissing(state, fromVersion, { messages: maxLastPushes, bytes: freeBytes })
  const room = {
    messages: maxLastPushes - unsent.length,
    bytes: unsent.reduce((free, { bytes }) => free - bytes, freeBytes),
  }
  return { peer, fromVersion, unsent, room }
}

/**
 * Resends batched writes that a target hasn't acknowledged. If its send window was used up, the batch only announced
 * them, and once we leave a small cluster, there may be nobody to pull them from. They're usually duplicates, so they
 * follow the goodbye. Pack them after `own.leave`: a paused reader only accepts queued leases from a writer that has left.
 */
export const resentPushes = (state: PushState, { peer, fromVersion, room }: LastPushes): Push[] => {
  const { ackedVersion } = peer.sent
  const mayLackBatches = ackedVersion < Math.min(fromVersion, state.batching.returned?.version ?? 0)
  return mayLackBatches && reachesAllPeers(state) ? packMissing(state, ackedVersion, room) : []
}

interface Room {
  readonly messages: number
  readonly bytes: number
}

/**
 * Packs the writes after `fromVersion`. A target that missed garbage-collected tombstones ignores further writes until
 * it resyncs from version 0, so it gets the whole map instead. We only do that if there's room for all of it, because
 * the target couldn't pull the rest to finish its resync.
 */
const packMissing = (state: PushState, fromVersion: number, room: Room): Push[] => {
  const { gcVersion, maxVersion } = state.own
  const fromStart = fromVersion < gcVersion ? packSeries(state, 0, room) : []
  return fromStart.at(-1)?.toVersion === maxVersion ? fromStart : packSeries(state, fromVersion, room)
}

const packSeries = (state: PushState, fromVersion: number, room: Room): Push[] => {
  const series: Push[] = []
  let version = fromVersion
  let freeBytes = room.bytes
  while (series.length < room.messages && version < state.own.maxVersion) {
    const push = pack(state, version)
    if (push === undefined || push.bytes > freeBytes) break
    series.push(push)
    version = push.toVersion
    freeBytes -= push.bytes
  }
  return series
}
