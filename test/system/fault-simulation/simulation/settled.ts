import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import type { OwnPeer } from '../../../../src/gossip/core/state/own/own-peer.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import type { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { mapDifferences } from '../../../../src/tools/testing/views.js'
import type { LastWritten } from './apply.js'
import { mustForget } from './bound.js'

/** The settings that determine how much state a node must hold. */
type Caps = Pick<Settings, 'failedGraceMs' | 'maxPeers' | 'maxKeysPerPeer' | 'maxStateBytes'>

/** Returns whether the replica on a host may still have a lower gc version than its owner. */
export type MayLag = (observer: string, replica: Replica) => boolean

/**
 * Returns the reasons why a cluster hasn't converged, or an empty array if it has. In a converged cluster:
 *
 * - Each name belongs to one process, and no writes are queued.
 * - Each node knows as many running peers as `maxPeers` allows, and sees them as alive and in their current generation.
 *   A node that no peer has room for must still know at least one peer.
 * - Stopped peers are marked as failed or left. If the grace period is short, they must have been forgotten.
 * - Each replica equals its owner's map, unless that would exceed `maxStateBytes` or `maxKeysPerPeer`.
 */
export const unsettled = (
  cluster: SimulatedCluster,
  capsOn: (host: string) => Caps,
  lastWritten: (host: string) => LastWritten,
  mayLag: MayLag = () => false,
): string[] => {
  const hostOf = new Map<string, string>()
  for (const host of cluster.names) {
    const { name } = cluster.node(host).own
    const other = hostOf.get(name)
    if (other !== undefined) return [`${name} runs on ${other} and on ${host}`]
    hostOf.set(name, host)
  }
  const unpublished = cluster.names.flatMap((host) => notPublished(cluster, host, lastWritten(host)))
  return unpublished.length > 0
    ? unpublished
    : cluster.names.flatMap((host) => notKnown(cluster, host, hostOf, capsOn, mayLag)).slice(0, 10)
}

const notPublished = (cluster: SimulatedCluster, host: string, written: LastWritten): string[] => {
  const { own, writes } = cluster.node(host)
  const { waitingKeys } = writes.pressure
  if (waitingKeys > 0) return [`${host}: ${waitingKeys} writes wait`]
  const nowMs = cluster.time(host).now()
  const found: string[] = []
  for (const [key, value] of written) {
    const published = own.entries.live(key, nowMs)?.value
    if (published !== value) {
      found.push(
        `${host}: the last write of ${key} was ${JSON.stringify(value)}, published is ${JSON.stringify(published)}`,
      )
    }
  }
  return found
}

const notKnown = (
  cluster: SimulatedCluster,
  observer: string,
  hostOf: ReadonlyMap<string, string>,
  capsOn: (host: string) => Caps,
  mayLag: MayLag,
): string[] => {
  const { peers } = cluster.node(observer)
  const caps = capsOn(observer)
  const found: string[] = []
  for (const replica of peers.all()) {
    const { name, status } = replica
    const host = hostOf.get(name)
    if (host === undefined) {
      const mayRemain = status !== 'alive' && !mustForget(caps)
      if (!mayRemain) found.push(`${observer}: ${name} is ${status} and does not run`)
    } else if (status !== 'alive') found.push(`${observer}: ${name} is ${status} and runs`)
    else found.push(...notCopied(cluster, observer, host, replica, caps, mayLag))
  }
  const { name: self } = cluster.node(observer).own
  const isHeld = cluster.names.some((host) => cluster.node(host).peers.get(self) !== undefined)
  const others = [...hostOf].filter(([name]) => name !== self)
  const unknown = others.filter(([name]) => peers.get(name) === undefined)
  const hasPlaces = (host: string): boolean => capsOn(host).maxPeers >= others.length
  const isLacking = hasPlaces(observer)
    ? unknown.some(([, host]) => hasPlaces(host))
    : peers.size < Math.min(isHeld ? caps.maxPeers : 1, others.length)
  if (isLacking)
    found.push(`${observer}: knows ${peers.size} peers and not ${unknown.map(([name]) => name).join(', ')}`)
  return found
}

const notCopied = (
  cluster: SimulatedCluster,
  observer: string,
  owner: string,
  replica: Replica,
  { maxStateBytes, maxKeysPerPeer }: Caps,
  mayLag: MayLag,
): string[] => {
  const { own } = cluster.node(owner)
  const { name, generation, resync, gcVersion, entries } = replica
  if (generation !== own.generation) return [`${observer}: ${name} in another generation`]
  if (own.entries.size > 2 * maxKeysPerPeer) return []
  if (growthBytes(replica, own) > maxStateBytes - cluster.node(observer).peers.bytes) return []
  const found = mapDifferences(cluster, observer, owner)
  if ((resync ?? replica.old) !== undefined) found.push(`${observer}: copies ${name} again`)
  if (gcVersion < own.gcVersion && mayLag(observer, replica)) return found
  if (own.gcVersion !== gcVersion) found.push(`${observer}: collects ${name} up to ${gcVersion}, not ${own.gcVersion}`)
  else if (own.entries.size !== entries.size) {
    found.push(`${observer}: holds ${entries.size - own.entries.size} tombstones of ${name} too many`)
  }
  return found
}

/**
 * Returns how many more bytes a replica may need to catch up with its owner. A resync frees the entries that are gone.
 */
const growthBytes = ({ maxVersion, gcVersion, entries, resync }: Replica, own: OwnPeer): number => {
  const isBehind = maxVersion < own.gcVersion && gcVersion < own.gcVersion
  if (isBehind || resync !== undefined) return Math.max(0, own.entries.bytes - entries.bytes)
  let bytes = entries.bytes
  for (const entry of own.entries.since(maxVersion)) {
    const replaced = entries.get(entry.key)?.bytes ?? 0
    bytes += Math.max(0, entry.bytes - replaced)
  }
  return bytes - entries.bytes
}
