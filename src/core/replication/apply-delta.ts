import { formatAddress } from '../lib/address.js'
import type { Change } from '../state/maps/entry.js'
import { Resync } from '../state/maps/resync.js'
import { maxEntriesPerPeer } from '../state/maps/tombstones.js'
import type { Delta } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { evictGone, takeApplied } from '../state/peers/status-changes.js'

/** Applies the entries of a delta to a replica, and returns the changes. A peer whose state exceeds the limits is reported and declined. */
export const applyDelta = (state: State<'peers' | 'deadlines'>, replica: Replica, delta: Delta): readonly Change[] => {
  const { peers, settings, now, journal } = state
  const { name, maxVersion } = replica
  const nowMs = now.monotonicMs
  const decline = (kind: 'state-full' | 'too-many-keys', message: string): void => {
    journal.report({ kind, message, peer: name, address: formatAddress(replica.address) })
    peers.backPressure.decline(name, nowMs)
  }
  const applied = makeRoom(state, replica, delta)
    ? peers.trackBytes(replica, () => replica.apply(delta, maxEntriesPerPeer(settings), nowMs))
    : undefined
  replica.heardOf(delta.senderMaxVersion, nowMs)
  if (applied === undefined) {
    const message = `${name} has more than fits: all peers together may take maxStateBytes = ${settings.maxStateBytes}; publish less, or raise it`
    decline('state-full', message)
    return []
  }
  takeApplied(state, replica, applied)
  if (replica.resync?.isDone === true) peers.merging.add(replica)
  if (replica.isIntroducedAsStarting && maxVersion === 0 && replica.maxVersion > 0) journal.emit({ kind: 'peers' })
  if (applied.overKeyLimit) {
    const message = `${name} has more keys than maxKeysPerPeer = ${settings.maxKeysPerPeer} allows; the rest is not taken in: use fewer, or raise it on all nodes`
    decline('too-many-keys', message)
  } else if (replica.maxVersion > maxVersion) peers.backPressure.accept(name)
  if (applied.advanced) reportLargeEntry(state, delta)
  return applied.changes
}

/** Such an entry is not dropped, because the nodes that get the peer's state from this one would never learn of it. */
const reportLargeEntry = ({ settings: { maxEntryBytes }, journal }: State, { name, entries }: Delta): void => {
  const entry = entries.find(({ bytes }) => bytes > maxEntryBytes)
  if (entry === undefined) return
  const message = `${name} publishes an entry of ${entry.bytes} bytes, more than maxEntryBytes = ${maxEntryBytes}: this node keeps and relays it; raise the limit here, or ignore this during a rolling update`
  journal.report({ kind: 'large-entry', message, peer: name, key: entry.key })
}

/**
 * Makes room for a delta, and returns whether its bytes fit. Collected tombstones go first. If the peer is alive, peers that failed or
 * left follow.
 */
const makeRoom = (state: State<'peers'>, replica: Replica, delta: Delta): boolean => {
  const { peers, settings, now } = state
  const maxEntries = maxEntriesPerPeer(settings)
  const isNearLimit =
    (replica.resync ?? replica).entries.size + delta.entries.length > maxEntries ||
    delta.entries.reduce((sum, { bytes }) => sum + bytes, peers.bytes) > settings.maxStateBytes
  if (!isNearLimit || !replica.canApply(delta)) return true
  peers.trackBytes(replica, () => replica.collect(delta, now.monotonicMs))
  const missingBytes = peers.bytes + growthBytes(replica, delta, maxEntries) - settings.maxStateBytes
  return missingBytes <= 0 || (replica.status === 'alive' && evictGone(state, missingBytes))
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
