// Measures how much of our map peers still lack as we leave.
import { pushedTo, type PushState } from '../replication/pushes.js'
import { reachesAllPeers, rumorBytes } from '../replication/rumors.js'
import { isExiting, isMemberKey, namespaceOf, serviceOf } from '../state/maps/peer-state.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'

/**
 * The goodbye carries up to this many bytes of unacknowledged writes, as many as we'd push to a new target. For any
 * more, we wait for an acknowledgment, because they might not cross a slow link before we exit.
 */
const maxGoodbyeBytes = 16_384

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

export const fitsIn = (state: State<'own'>, fromVersion: number, maxBytes: number): boolean =>
  bytesBetween(state, fromVersion, Infinity, maxBytes) <= maxBytes

/** Returns the size of our writes between two versions. Stops counting once the size exceeds `limitBytes`. */
export const bytesBetween = (
  { own }: State<'own'>,
  fromVersion: number,
  toVersion: number,
  limitBytes: number,
): number => {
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
  const isAnyStaying = lastTargets(state).some((peer) => isRunning(peer) && !isExiting(serviceOf(peer)))
  return [...peers.live, ...peers.failed].filter(
    (peer) => isRunning(peer) && !(isAnyStaying && isExiting(serviceOf(peer))),
  )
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

/**
 * Adds a target to the goodbye's recipients if we can't rely on any of them to keep our writes. That happens when most
 * of a large cluster leaves at once, so that a random pick finds only draining peers.
 */
export const withKeeper = (state: State<'own' | 'peers'>, recipients: readonly Replica[]): readonly Replica[] => {
  const keepers = new Set(keepersOf(state))
  const isReliable = (peer: Replica): boolean => keepers.has(peer) && !isInDoubt(peer)
  const keeper = recipients.some(isReliable) ? undefined : lastTargets(state).find(isReliable)
  return keeper === undefined ? recipients : [...recipients, keeper]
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
  // Features register themselves under reserved keys, which nobody misses from a node that never found its cluster.
  const isMissed = (key: string): boolean => (keepers.length === 0 ? namespaceOf(key) === undefined : !isMemberKey(key))
  const count = Array.from(own.entries.since(confirmedVersion(keepers), isMissed)).length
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
