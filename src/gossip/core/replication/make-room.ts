import type { Room } from '../state/maps/copy.js'
import type { Delta } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { maxEntriesPerPeer } from '../state/own/tombstones.js'
import type { Replica } from '../state/peers/replica.js'
import { emitUpdates, evictGone } from '../state/peers/status-changes.js'

/**
 * Frees space for a delta and returns the remaining shortfall in bytes. Evicts in this order: collected tombstones,
 * peers that left, old tombstones and values that a resync hasn't received again, and finally failed peers. Failed
 * peers go last because they may just be partitioned. Only a live peer can displace others.
 */
export const makeRoom = (state: State<'peers'>, replica: Replica, delta: Delta): { readonly missingBytes: number } => {
  const { peers, settings } = state
  const { entries, copy } = replica
  const maxEntries = maxEntriesPerPeer(settings)
  const isNearLimit =
    entries.size + delta.entries.length > maxEntries ||
    delta.entries.reduce((sum, { bytes }) => sum + bytes, peers.bytes) > settings.maxStateBytes
  if (!isNearLimit) return { missingBytes: 0 }
  // If the delta starts a resync, we can evict old entries that it doesn't resend.
  copy.prepareFor(delta)
  const addsNothing = !copy.isContinuedBy(delta)
  if (addsNothing) return { missingBytes: 0 }
  const added = delta.entries.filter(({ version }) => version > replica.maxVersion)
  const fresh = added.filter(({ key }) => entries.get(key) === undefined)
  peers.trackChange(replica, () => copy.collect(delta))
  const missingBytes = (): number => peers.bytes + growthBytes(replica, added, maxEntries) - settings.maxStateBytes
  const mayDisplace = (): boolean => replica.status === 'alive' && replica.announced && missingBytes() > 0
  if (mayDisplace()) evictGone(state, missingBytes(), peers.left)
  evictOld(state, replica, { bytes: missingBytes(), count: entries.size + fresh.length - maxEntries, added })
  // Also evict old entries from resyncs we've stopped waiting for. A resync only removes deleted values when it
  // completes, so they pile up if it never does. Leave other resyncs alone: their old entries may belong to rewritten
  // keys whose new values are on the way and will need the space.
  for (const other of peers.live.filter((peer) => peer.copy.hasStoppedWaiting)) {
    if (mayDisplace()) evictOld(state, other, { bytes: missingBytes(), count: 0, added: [] })
  }
  if (mayDisplace()) evictGone(state, missingBytes(), [...peers.left, ...peers.failed])
  return { missingBytes: Math.max(0, missingBytes()) }
}

/**
 * Evicts entries that predate a resync. This can drop values that still exist on the peer, so we report it every time
 * instead of once a minute.
 */
const evictOld = (state: State<'peers'>, replica: Replica, room: Room): void => {
  const changes = state.peers.trackChange(replica, () => replica.copy.evictOld(room))
  if (changes.length === 0) return
  const { name: peer } = replica
  const message = `dropped ${changes.length} of the values from ${peer} during a resync, because this node has no room for both the old and the new set (the dropped values may still exist on that peer); raise limits.maxStateBytes or limits.maxKeysPerPeer`
  state.journal.emit({
    kind: 'diagnostic',
    diagnostic: { kind: 'limit-exceeded', message, peer, count: changes.length },
  })
  emitUpdates(state, replica, changes)
}

/** Returns how many bytes the entries add to a copy. If the key limit may truncate them, returns the worst case. */
const growthBytes = ({ entries }: Replica, added: Delta['entries'], maxEntries: number): number => {
  let bytes = 0
  let maxBytes = 0
  for (const entry of added) {
    bytes += entry.bytes - (entries.get(entry.key)?.bytes ?? 0)
    maxBytes = Math.max(maxBytes, bytes)
  }
  return entries.size + added.length > maxEntries ? maxBytes : bytes
}
