import { distinct, isSameAddress } from '../../../lib/pure/address.js'
import type { PushState } from '../replication/pushes.js'
import { packRumor, rumorBytes } from '../replication/rumors.js'
import { packDelta } from '../state/digests/scuttle-depth.js'
import type { Delta, RumorMessage, Sender } from '../state/messages/message.js'
import type { Replica } from '../state/peers/replica.js'
import { type Outgoing, rumorWith, sendTo } from '../state/routing.js'
import { lastPushesFor, resentPushes } from './last-pushes.js'
import {
  fitsInGoodbye,
  goodbyeBytes,
  isNearlyComplete,
  lastTargets,
  reportUnconfirmed,
  withKeeper,
} from './last-writes.js'

/**
 * How many peers also get the goodbye over a new connection. After a brief outage, existing connections may be stuck
 * awaiting retransmission until we exit. One peer could spread the news, but it might hang or be leaving too.
 */
const newRouteGoodbyes = 3

/** A map of up to this many bytes goes into the goodbye whole. Repeating it costs little, and relies on no acknowledgment. */
const maxRepeatedBytes = 4096

/** Marks this node as left, reports any writes that may be lost, and returns its final messages. */
export const sayGoodbye = (
  state: PushState,
  flushTargets: readonly Replica[],
  alsoTo: readonly Sender[],
): Outgoing[] => {
  const { own, peers, writes, now, random, settings } = state
  writes.release()
  // While our name is contested, peers don't know our generation, and another process may be using the name.
  if (state.claim.incumbent !== undefined) {
    reportUnconfirmed(state, [])
    return []
  }
  // A target that failed while we waited for it may only be paused. If so, it reads our last messages when it resumes.
  const failed = flushTargets.filter((peer) => peer.status === 'failed' && peers.get(peer.name) === peer)
  const recipients = [...withKeeper(state, peers.live.pick(random, settings.goodbyeFanout)), ...failed]
  const needsOnlyGoodbye = (peer: Replica): boolean => isNearlyComplete(state, peer.sent.ackedVersion)
  // A target that isn't a recipient gets our writes anyway, unless it can pull a small map from those that are.
  const targets = fitsInGoodbye(state) ? [] : [...lastTargets(state), ...failed]
  const pushes = targets
    .filter((peer) => !needsOnlyGoodbye(peer) || !recipients.includes(peer))
    .map((peer) => lastPushesFor(state, peer))
  reportUnconfirmed(state, recipients)

  own.leave(now.monotonicMs)
  const ackedVersions = [...recipients, ...alsoTo].map(({ name }) => peers.get(name)?.sent.ackedVersion ?? 0)
  const message = goodbyeMessage(state, Math.min(own.maxVersion, ...ackedVersions))
  const addresses = distinct([...recipients, ...alsoTo].map(({ address }) => address))
  // A goodbye on a new connection could overtake writes that travel separately.
  const behind = recipients.filter((peer) => !needsOnlyGoodbye(peer))
  const redialled = addresses.filter((to) => !behind.some(({ address }) => isSameAddress(address, to)))
  return [
    ...pushes.flatMap(({ peer, unsent }) => unsent.map((push) => sendTo(peer, push.message))),
    ...addresses.map((to): Outgoing => ({ kind: 'send', to, message })),
    ...redialled.slice(0, newRouteGoodbyes).map((to): Outgoing => ({ kind: 'send', to, message, route: 'new' })),
    ...pushes.flatMap((last) => resentPushes(state, last).map((push) => sendTo(last.peer, push.message))),
  ]
}

/**
 * Builds the goodbye, and passes on recent goodbyes along with it. A peer that just left may have told only us, and we
 * won't be around to gossip about it.
 */
const goodbyeMessage = (state: PushState, ackedVersion: number): RumorMessage => {
  const { own, peers, sizes, now, settings } = state
  const justLeft = peers.left.filter(({ changedMs }) => now.monotonicMs - changedMs < settings.roundIntervalMs)
  const ownWrites = { peer: own, fromVersion: goodbyeFromVersion(state, ackedVersion), isWholeMap: true }
  const deltas: Delta[] = []
  let freeBytes = rumorBytes(state)
  for (const peer of [own, ...justLeft]) {
    const packed =
      peer === own ? packDelta(ownWrites, freeBytes, sizes, now.monotonicMs) : packRumor(state, peer, freeBytes)
    if (packed === undefined || packed.bytes > freeBytes) continue
    deltas.push(packed.delta)
    freeBytes -= packed.bytes
  }
  return rumorWith(state, deltas)
}

/**
 * Returns the version after which the goodbye's writes begin. It carries our whole map if that's small. Otherwise, it
 * carries as many of the newest writes as fit, apart from those that every recipient has acknowledged.
 */
const goodbyeFromVersion = (state: PushState, ackedVersion: number): number => {
  const { entries, gcVersion } = state.own
  const needsResync = ackedVersion < gcVersion
  if (fitsInGoodbye(state) && (needsResync || entries.bytes <= maxRepeatedBytes)) return 0
  let freeBytes = goodbyeBytes(state)
  for (const { version, bytes } of [...entries.since(ackedVersion)].reverse()) {
    freeBytes -= bytes
    if (freeBytes < 0) return version
  }
  return ackedVersion
}
