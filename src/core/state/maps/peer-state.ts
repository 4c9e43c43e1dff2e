import type { Generation } from '../generation.js'
import type { Address } from '../../lib/address.js'
import type { DigestRow, PeerName, Sender, Status } from '../messages/message.js'
import type { VersionedMap } from './versioned-map.js'

/** The state of one node as this node knows it. This node's own state has the same form. */
export interface PeerState {
  readonly name: PeerName
  readonly address: Address
  readonly generation: Generation
  readonly heartbeat: number
  readonly status: Status
  /** When the status last changed, on the monotonic clock. */
  readonly statusSinceMs: number
  /** The copy is complete up to this version. */
  readonly maxVersion: number
  /** Tombstones up to this version were collected. */
  readonly gcVersion: number
  readonly entries: VersionedMap
  readonly isIntroducedAsStarting?: boolean
  /** Set while the copy is built again. */
  readonly resync: { readonly maxVersion: number; readonly goal: number } | undefined
}

/** How long ago the peer failed or left; 0 while it is alive. */
export const ageMs = (peer: Pick<PeerState, 'status' | 'statusSinceMs'>, nowMs: number): number =>
  peer.status === 'alive' ? 0 : Math.max(0, Math.round(nowMs - peer.statusSinceMs))

/** The max version in a digest. During a resync it is that of the new copy, so that other nodes continue there. */
export const digestMaxVersion = ({ resync, maxVersion }: PeerState): number => resync?.maxVersion ?? maxVersion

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
