import type { PeerTable } from '../../membership/peer-table.js'
import type { PositionalDigest, WholeListDigest } from '../../protocol/message.js'
import type { MembershipList } from '../../state/membership-list.js'
import type { Context } from '../../step.js'
import { Column, DigestColumns } from './digest-columns.js'
import { TruncatedHeartbeats, truncateHeartbeats } from './heartbeat-encoding.js'

/** How many peers a positional digest covers. */
export interface PositionalCapacity {
  readonly maxPeers: number
  /** Whether each heartbeat has two digits. */
  readonly isWide: boolean
}

/**
 * If digests cover less than this share of the peers, heartbeats have two digits.
 *
 * The fewer peers a digest covers, the further apart are the heartbeats that two nodes know, and one heartbeat outside of the window makes
 * the whole digest unreadable. With digests of a tenth of 10,000 peers, nearly all would be unreadable; with a fifth, one in a hundred;
 * with a quarter, hardly any.
 */
const wideBelowShare = 1 / 4

/**
 * How many of `size` peers fit into `budget` bytes with their heartbeats alone. If `isAtRest`, the digest covers at most `maxDigestPeers`.
 * The number of digits always follows from a digest at rest, because heartbeats drift apart between such digests.
 */
export const positionalCapacity = (
  { sizes, settings }: Context,
  size: number,
  budget: number,
  isAtRest: boolean,
): PositionalCapacity => {
  const fitting = (digits: number): number =>
    Math.max(0, Math.floor((budget - sizes.positional) / (digits * sizes.digit)))
  const isWide = Math.min(settings.maxDigestPeers, fitting(1)) < wideBelowShare * size
  const maxPeers = fitting(isWide ? 2 : 1)
  return { maxPeers: isAtRest ? Math.min(settings.maxDigestPeers, maxPeers) : maxPeers, isWide }
}

/**
 * A positional digest that was sent. The node keeps its heartbeats, because the reply has only increments. See lines 2
 * and 6 of the example in positional-digest.ts.
 */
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
