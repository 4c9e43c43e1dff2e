import type { Delta, DigestRow, Sender, Status } from '../messages/message.js'
import type { Entry } from './entry.js'
import type { OldEntries, Resync } from './resync.js'
import type { VersionedMap } from './versioned-map.js'

/** The state of one node as this node knows it. This node's own state has the same form. */
export interface PeerState extends Sender {
  readonly heartbeat: number
  readonly status: Status
  /** When the status last changed, on the monotonic clock. */
  readonly statusSinceMs: number
  /** The copy has each entry up to this version that the peer has not replaced since. */
  readonly maxVersion: number
  /** Tombstones up to this version were collected. */
  readonly gcVersion: number
  readonly entries: VersionedMap
  readonly isIntroducedAsStarting?: boolean
  /** Set while the node reads the map again. */
  readonly resync: Readonly<Pick<Resync, 'maxVersion' | 'goal'>> | undefined
  /** Set from the start of a resync until the copy is whole, if it had any entries. */
  readonly old?: OldEntries | undefined
  /** Whether this node sends the entry to nobody, because it is catching up and would pass on a false expiry. */
  withholds?(entry: Entry): boolean
}

/** How long ago the peer failed or left; 0 while it is alive. */
export const ageMs = (peer: Pick<PeerState, 'status' | 'statusSinceMs'>, nowMs: number): number =>
  peer.status === 'alive' ? 0 : Math.max(0, Math.round(nowMs - peer.statusSinceMs))

/** The max version in a digest. During a resync it says how far the node has read, so that other nodes continue there. */
export const digestMaxVersion = ({ resync, maxVersion }: PeerState): number => resync?.maxVersion ?? maxVersion

/** Whether a resync has read past an old entry without finding it again, so that the peer has deleted or replaced it. */
export const isPassedOver = (peer: PeerState, entry: Entry): boolean =>
  peer.old?.isUnconfirmed(entry) === true && entry.version <= digestMaxVersion(peer)

/** The gc version in a digest. During a resync it is the goal. */
export const digestGcVersion = ({ resync, gcVersion }: PeerState): number => resync?.goal ?? gcVersion

export const senderOf = ({ name, address, generation }: PeerState): Sender => ({ name, address, generation })

export const digestRowOf = (peer: PeerState, nowMs: number): DigestRow => ({
  name: peer.name,
  generation: peer.generation,
  heartbeat: peer.heartbeat,
  maxVersion: digestMaxVersion(peer),
  gcVersion: digestGcVersion(peer),
  status: peer.status,
  ageMs: ageMs(peer, nowMs),
})

/** A delta without entries. It tells the address, the heartbeat, the status and the max version of a peer. */
export const announcementOf = (peer: PeerState, nowMs: number): Delta => ({
  name: peer.name,
  address: peer.address,
  generation: peer.generation,
  heartbeat: peer.heartbeat,
  status: peer.status,
  ageMs: ageMs(peer, nowMs),
  isStarting: (peer.status === 'alive' && isStarting(peer)) || undefined,
  fromVersion: peer.maxVersion,
  gcVersion: Math.min(peer.gcVersion, peer.maxVersion), // a resync learns the gc version before it gets there
  toVersion: peer.maxVersion,
  senderMaxVersion: peer.maxVersion,
  entries: [],
})

/**
 * A node tells its peers about itself in reserved entries of its own map, so gossip needs no message for that. Most nodes have
 * none of them. The keys begin with a NUL character, which hides them from the application.
 */

/** Holds `true` until the application has started. It is the first write of a node that waits for that. */
export const startingKey = '\0starting'

/** Holds the option `roles`. It is written before all values, so it arrives with the first of them. */
export const rolesKey = '\0roles'

/** Holds the option `zone`, if it is set. It is written before all values, so it arrives with the first of them. */
export const zoneKey = '\0zone'

/** Holds `true` from the moment at which the node drains. */
export const drainingKey = '\0draining'

export const isMemberKey = (key: string): boolean =>
  key === startingKey || key === rolesKey || key === zoneKey || key === drainingKey

/** The namespace of a key of the form NUL, name, slash, rest. `undefined` for a key of the application. */
export const namespaceOf = (key: string): string | undefined =>
  key.startsWith('\0') ? key.slice(1, key.indexOf('/')) : undefined

/** The option `zone` of a member. An entry that is not a string counts as none. */
export const configuredZoneOf = ({ entries }: PeerState): string | undefined => {
  const zone = entries.get(zoneKey)?.value
  return typeof zone === 'string' ? zone : undefined
}

/** A rumor introduces a peer without its entries. Until the first one arrives, the introduction tells whether the peer is starting. */
export const isStarting = ({ entries, maxVersion, isIntroducedAsStarting }: PeerState): boolean =>
  maxVersion === 0 ? isIntroducedAsStarting === true : entries.get(startingKey)?.value === true

export const isDraining = ({ entries }: PeerState): boolean => entries.get(drainingKey)?.value === true
