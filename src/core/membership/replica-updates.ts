import type { WriteThrottle } from '../flow-control/write-throttle.js'
import { formatDuration } from '../lib/clock.js'
import type { Delta } from '../protocol/message.js'
import type { Deadlines } from '../state/deadlines.js'
import type { Applied, Replica } from '../state/replica.js'
import { Resync } from '../state/resync.js'
import { maxEntriesPerPeer } from '../state/tombstones.js'
import type { Context } from '../step.js'
import { maxLagRounds } from '../tuning.js'
import { emitUpdates, evictGone, reportPeer } from './lifecycle.js'
import type { PeerTable } from './peer-table.js'

/** Applies a delta to the copy of a peer, and emits the changes. Returns `undefined` if there is no capacity for it. */
export const applyDelta = (
  context: Context,
  peers: PeerTable,
  deadlines: Deadlines,
  replica: Replica,
  delta: Delta,
): Applied | undefined => {
  const { settings, now } = context
  const { maxStateBytes, maxKeysPerPeer } = settings
  if (!makeRoom(context, peers, replica, delta)) {
    const message = `${delta.name} has more than fits: all peers together may take maxStateBytes = ${maxStateBytes}; publish less, or raise it`
    reportPeer(context, 'state-full', message, replica)
    replica.heardOf(delta.senderMaxVersion, now.monotonicMs)
    return undefined
  }
  const applied = peers.trackBytes(replica, () => replica.apply(delta, maxEntriesPerPeer(settings), now.monotonicMs))
  replica.heardOf(delta.senderMaxVersion, now.monotonicMs)
  for (const entry of applied.expiring) deadlines.watch(replica.name, replica.entries, entry)
  emitUpdates(context, replica, applied.changes)
  if (applied.overKeyLimit) {
    const message = `${delta.name} has more keys than maxKeysPerPeer = ${maxKeysPerPeer} allows; the rest is not taken in: use fewer, or raise it on all nodes`
    reportPeer(context, 'too-many-keys', message, replica)
  }
  if (applied.advanced) reportLargeEntry(context, delta)
  return applied
}

/** Such an entry is not dropped, because the nodes that get the peer's state from this one would never learn of it. */
const reportLargeEntry = ({ settings: { maxEntryBytes }, report }: Context, { name, entries }: Delta): void => {
  const entry = entries.find(({ bytes }) => bytes > maxEntryBytes)
  if (entry === undefined) return
  const message = `${name} publishes an entry of ${entry.bytes} bytes, more than maxEntryBytes = ${maxEntryBytes}: this node keeps and relays it; raise the limit here, or ignore this during a rolling update`
  report({ kind: 'large-entry', message, peer: name, key: entry.key })
}

/**
 * Makes room for a delta, and returns whether its bytes fit. Collected tombstones go first. If the peer is alive, peers that failed or
 * left follow.
 */
const makeRoom = (context: Context, peers: PeerTable, replica: Replica, delta: Delta): boolean => {
  const { settings, now } = context
  const maxEntries = maxEntriesPerPeer(settings)
  const isNearLimit =
    (replica.resync ?? replica).entries.size + delta.entries.length > maxEntries ||
    delta.entries.reduce((sum, { bytes }) => sum + bytes, peers.bytes) > settings.maxStateBytes
  if (!isNearLimit || !replica.canApply(delta)) return true
  peers.trackBytes(replica, () => replica.collect(delta, now.monotonicMs))
  const missingBytes = peers.bytes + growthBytes(replica, delta, maxEntries) - settings.maxStateBytes
  return missingBytes <= 0 || (replica.status === 'alive' && evictGone(context, peers, missingBytes))
}

/** How many bytes a copy grows by a delta. If the limit of keys may cut the delta, this is the most that any part of it needs. */
const growthBytes = (replica: Replica, delta: Delta, maxEntries: number): number => {
  const { resync, maxVersion } = replica
  const startsResync = Resync.isStartedBy(delta, resync?.goal ?? maxVersion)
  const copy = startsResync ? undefined : (resync ?? replica)
  let bytes = copy?.entries.bytes ?? 0
  let maxBytes = bytes
  for (const entry of delta.entries) {
    if (copy !== undefined && entry.version <= copy.maxVersion) continue
    bytes += entry.bytes - (copy?.entries.get(entry.key)?.bytes ?? 0)
    maxBytes = Math.max(maxBytes, bytes)
  }
  const mayBeCut = (copy?.entries.size ?? 0) + delta.entries.length > maxEntries
  return (mayBeCut ? maxBytes : bytes) - replica.bytes
}

/** Reports each live peer whose copy stays behind, with the likely cause. */
export const reportLags = (context: Context, peers: PeerTable): void => {
  const { settings, now } = context
  for (const replica of peers.behind()) {
    const lagMs = replica.lagMs(now.monotonicMs)
    if (lagMs < maxLagRounds * settings.roundIntervalMs) continue
    const { name, maxVersion, heardVersion } = replica
    const cause = peers.backPressure.has(name)
      ? 'they exceed maxKeysPerPeer or maxStateBytes of this node; publish less, or raise the limit'
      : 'they arrive too slowly or not at all; check that the network carries large messages, and that this process is not overloaded'
    const message =
      `this node shows old values of ${name}: it has waited ${formatDuration(lagMs)} for newer ones ` +
      `(it has version ${maxVersion} of ${heardVersion}); ${cause}`
    reportPeer(context, 'replication-lag', message, replica)
  }
}

/** Replaces all expired entries by their tombstones. Each node does this for its own copies. */
export const expireDue = (context: Context, peers: PeerTable, deadlines: Deadlines, writes: WriteThrottle): void => {
  const { own, now } = context
  const nowMs = now.monotonicMs
  for (let due = deadlines.takeDue(nowMs); due !== undefined; due = deadlines.takeDue(nowMs)) {
    const { owner, map, entry } = due
    const replica = peers.get(owner)
    if (map === own.entries) writes.expire(entry)
    else if (replica?.entries === map) {
      const change = peers.trackBytes(replica, () => replica.expire(entry))
      if (change !== undefined) emitUpdates(context, replica, [change])
    }
  }
}
