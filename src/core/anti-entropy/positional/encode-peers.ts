import type { PeerTable } from '../../membership/peer-table.js'
import type { PositionalDigest, WholeListDigest } from '../../protocol/message.js'
import type { MembershipList } from '../../state/membership-list.js'
import type { Context } from '../../step.js'
import { Column, DigestColumns } from './digest-columns.js'
import type { PositionalCapacity } from './positional-capacity.js'
import { TruncatedHeartbeats, truncateHeartbeats } from './truncated-heartbeats.js'

/** A positional digest that was sent. The reply tells how far its heartbeats are behind, so this node keeps them. */
export interface SentPositionalDigest {
  readonly digest: PositionalDigest
  /** The whole heartbeats by position in the digest; 0 for a peer that is not alive. Zeros at the end may be left out. */
  readonly heartbeats: readonly number[]
}

/** A positional digest, and how many peers it covers. */
export interface EncodedPeers {
  readonly sent: SentPositionalDigest
  readonly peers: number
}

/** Encodes heartbeats and versions of the peers from `firstPosition` on, as many as fit into `budget` bytes. */
export const encodePeers = (
  { sizes }: Context,
  peers: PeerTable,
  firstPosition: number,
  budget: number,
  { maxPeers, isWide }: PositionalCapacity,
): EncodedPeers => {
  const { membershipList } = peers.store
  const truncated = new TruncatedHeartbeats(sizes, isWide)
  const columns = new DigestColumns(peers.digestView, sizes, truncated, budget - sizes.positional)
  for (const slot of membershipList.slotsFrom(firstPosition, maxPeers)) if (!columns.addPeer(slot)) break
  return encodeWholeList(membershipList, firstPosition, truncated.heartbeats, columns.versions, isWide)
}

/** Encodes only the heartbeats, for nodes that are likely to have the same versions. One fingerprint stands for all versions. */
export const encodeHeartbeats = (
  { store, digestView }: PeerTable,
  versionsFingerprint: number,
  firstPosition: number,
  { maxPeers, isWide }: PositionalCapacity,
): EncodedPeers => {
  const slots = store.membershipList.slotsFrom(firstPosition, maxPeers)
  const heartbeats = digestView
    .heartbeats(slots)
    .map((heartbeat, i) => (digestView.isAlive(slots[i] as number) ? heartbeat : 0))
  return encodeWholeList(store.membershipList, firstPosition, heartbeats, versionsFingerprint, isWide)
}

const encodeWholeList = (
  { fingerprint: listFingerprint }: MembershipList,
  firstPosition: number,
  heartbeats: readonly number[],
  versions: WholeListDigest['versions'],
  isWide: boolean,
): EncodedPeers => {
  const digest = { listFingerprint, firstPosition, ...truncateHeartbeats(heartbeats, isWide), versions }
  return { sent: { digest, heartbeats }, peers: heartbeats.length }
}

/** Encodes sections of the membership list, from `firstSection` on. A node with another list can still read the sections that agree. */
export const encodeSections = (
  { sizes }: Context,
  peers: PeerTable,
  firstSection: number,
  sectionCount: number,
  budget: number,
): EncodedPeers => {
  const { membershipList } = peers.store
  const heartbeats = new Column(sizes)
  const columns = new DigestColumns(peers.digestView, sizes, heartbeats, budget - sizes.positional - sizes.sections)
  let encoded = 0
  let fits = true
  for (let i = 0; i < sectionCount && fits; i++) {
    const section = membershipList.section((firstSection + i) % sectionCount, sectionCount)
    fits = columns.startSection(section)
    for (let position = section.start; position < section.start + section.size && fits; position++) {
      fits = columns.addPeer(membershipList.slots[position] as number)
      if (fits) encoded += 1
    }
  }
  const digest = {
    listFingerprint: membershipList.fingerprint,
    firstPosition: membershipList.section(firstSection, sectionCount).start,
    heartbeats: heartbeats.numbers,
    versions: columns.versions,
    sections: { sectionCount, firstSection, ...columns.sections },
  }
  return { sent: { digest, heartbeats: heartbeats.numbers }, peers: encoded }
}
