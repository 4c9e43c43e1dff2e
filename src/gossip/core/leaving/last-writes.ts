import { pack, type Push, pushedTo, type PushState } from '../replication/pushes.js'
import { reachesAllPeers, rumorBytes } from '../replication/rumors.js'
import { isDraining, isMemberKey } from '../state/maps/peer-state.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { maxWindowBytes } from '../state/tuning.js'

/**
 * The goodbye carries up to this many bytes of unacknowledged writes, as many as we'd push to a new target. For any
 * more, we wait for an acknowledgment, because they might not cross a slow link before we exit.
 */
const maxGoodbyeBytes = 16_384

/** The maximum number of messages that we send along with the goodbye to a target that hasn't acknowledged our writes. */
const maxLastPushes = 8

/** How many bytes the TCP transport queues per connection by default. It drops a connection that exceeds this. */
const sendQueueBytes = 2 * maxWindowBytes

/** Returns the peers that get our last writes directly. Unlike `directTargets`, this doesn't depend on `rumorFanout`. */
export const lastTargets = (state: State<'own' | 'peers'>): Replica[] =>
  reachesAllPeers(state) ? [...state.peers.live] : state.peers.childrenFor(state.own.name)

/** Returns how many bytes of writes fit in the goodbye. */
export const goodbyeBytes = (state: State<'own'>): number =>
  Math.min(maxGoodbyeBytes, rumorBytes(state) - state.sizes.deltaHeader(state.own))

/** Whether our whole map fits in the goodbye, which can then complete any peer's copy. */
export const fitsInGoodbye = (state: State<'own'>): boolean => state.own.entries.bytes <= goodbyeBytes(state)

/** Whether the goodbye alone can complete a copy of our map at this version. */
export const isNearlyComplete = (state: State<'own'>, version: number): boolean =>
  fitsInGoodbye(state) || (version >= state.own.gcVersion && fitsIn(state, version, goodbyeBytes(state)))

const fitsIn = (state: State<'own'>, fromVersion: number, maxBytes: number): boolean =>
  bytesBetween(state, fromVersion, Infinity, maxBytes) <= maxBytes

/** Returns the size of our writes between two versions. Stops counting once the size exceeds `limitBytes`. */
const bytesBetween = ({ own }: State<'own'>, fromVersion: number, toVersion: number, limitBytes: number): number => {
  let bytes = 0
  for (const entry of own.entries.since(fromVersion)) {
    if (entry.version > toVersion || bytes > limitBytes) break
    bytes += entry.bytes
  }
  return bytes
}

/**
 * Returns the peers that we rely on to keep our writes: those that haven't exited. A draining peer may leave before it
 * passes them on, so it only counts if none of our targets is staying.
 */
const keepersOf = (state: State<'own' | 'peers'>): Replica[] => {
  const { peers } = state
  const isRunning = ({ liveness }: Replica): boolean => !liveness.hasExited
  const isAnyStaying = lastTargets(state).some((peer) => isRunning(peer) && !isDraining(peer))
  return [...peers.live, ...peers.failed].filter((peer) => isRunning(peer) && !(isAnyStaying && isDraining(peer)))
}

const confirmedVersion = (keepers: readonly Replica[]): number =>
  Math.max(0, ...keepers.map(({ sent }) => sent.ackedVersion))

/** Returns the size of the writes that no keeper has acknowledged. */
export const unconfirmedBytes = (state: State<'own' | 'peers'>): number =>
  bytesBetween(state, confirmedVersion(keepersOf(state)), Infinity, Infinity)

/** Whether a live keeper has all our writes, apart from those that fit in the goodbye. */
export const isConfirmed = (state: State<'own' | 'peers'>): boolean =>
  keepersOf(state).some((peer) => state.peers.isLive(peer) && isNearlyComplete(state, peer.sent.ackedVersion))

/** Returns the highest version that a target has acknowledged, or whose writes we've sent to it. */
export const sentVersionOf = (state: PushState, peer: Replica): number =>
  Math.max(peer.sent.ackedVersion, pushedTo(state, peer).sentVersion)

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

/**
 * Reports the writes that no keeper has acknowledged. If the goodbye to `recipients` is likely to deliver them, the
 * report only applies in case the transport can't get that goodbye through. Says nothing if every peer has exited,
 * since nobody will miss the writes.
 */
export const reportUnconfirmed = (state: State<'own' | 'peers' | 'joining'>, recipients: readonly Replica[]): void => {
  const { own, peers, joining, journal } = state
  const keepers = keepersOf(state)
  if (keepers.length === 0 && joining.hasJoined) return
  const count = Array.from(own.entries.since(confirmedVersion(keepers), (key) => !isMemberKey(key))).length
  if (count === 0) return
  const message =
    `this node is leaving, but no remaining peer has confirmed ${count} of its writes, so they may be lost; ` +
    'check that its peers are reachable and have room for its values, or give leave() a longer "timeoutMs"'
  const diagnostic = { kind: 'unconfirmed-writes', message, count } as const
  const awaited = recipients.filter((peer) => keepers.includes(peer) && peers.isLive(peer))
  if (!isConfirmed(state) || awaited.every(isInDoubt)) journal.report(diagnostic)
  else journal.emit({ kind: 'unless-read', by: awaited.map(({ address }) => address), diagnostic })
}

const isInDoubt = ({ liveness }: Replica): boolean =>
  liveness.failedProbes !== undefined || liveness.suspicion !== undefined
