import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import type { Entry } from '../../../../src/gossip/core/state/maps/entry.js'
import { drainingKey, rolesKey, startingKey, zoneKey } from '../../../../src/gossip/core/state/maps/peer-state.js'
import { type Checker, peersOf } from './step.js'

/** The key under which an encrypted node publishes the ids of its encryption keys. */
const keyIdsKey = '\0'

/**
 * Keys that don't count toward `maxKeysPerPeer`. They use the space reserved for tombstones, so that a node at its
 * limit can still publish its roles and zone, rotate its encryption keys, say that it's starting, and drain.
 */
const keysBeyondLimit = [rolesKey, zoneKey, keyIdsKey, startingKey, drainingKey]

/** Checks that a node stays within its memory limits, and that its byte count matches what it actually stores. */
export const memoryIsBounded = (limits: Pick<Settings, 'maxPeers' | 'maxStateBytes' | 'maxKeysPerPeer'>): Checker => {
  const { maxPeers, maxStateBytes, maxKeysPerPeer } = limits
  return (step) => {
    const { peers, own } = step.node
    const keyCount = own.entries.valueCount - keysBeyondLimit.filter((key) => own.entries.get(key)).length
    if (keyCount > maxKeysPerPeer) return `${own.name} publishes ${keyCount} keys, more than ${maxKeysPerPeer}`
    if (own.entries.tombstoneCount > maxKeysPerPeer)
      return `${own.name} keeps ${own.entries.tombstoneCount} tombstones, more than ${maxKeysPerPeer}`
    if (own.entries.size > 2 * maxKeysPerPeer) return `${own.name} has more entries than its peers accept`
    if (peers.size > maxPeers) return `${own.name} holds ${peers.size} peers, more than ${maxPeers}`
    if (peers.bytes > maxStateBytes) return `${own.name} holds ${peers.bytes} bytes, more than ${maxStateBytes}`
    let bytes = 0
    for (const { replica, entries } of peersOf(step)) {
      const { name } = replica
      bytes += bytesOf(entries)
      const keys = entries.length
      if (keys > 2 * maxKeysPerPeer)
        return `${own.name} holds ${keys} keys of ${name}, more than twice ${maxKeysPerPeer}`
    }
    return bytes === peers.bytes ? undefined : `${own.name} counts ${peers.bytes} bytes and holds ${bytes}`
  }
}

const bytesOf = (entries: Iterable<Entry>): number => {
  let bytes = 0
  for (const entry of entries) bytes += entry.bytes
  return bytes
}
