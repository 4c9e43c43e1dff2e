import type { PeerTable } from '../../membership/peer-table.js'
import type { StateMerger } from '../../membership/state-merger.js'
import type {
  DigestRow,
  PositionalDigest,
  PositionalReply,
  SectionedDigest,
  Versions,
  WholeListDigest,
} from '../../protocol/message.js'
import { type MembershipList, ownSlot } from '../../state/membership-list.js'
import { digestGcVersion, digestMaxVersion, type PeerState } from '../../state/peer-state.js'
import type { DigestView } from '../../state/peer-store.js'
import { Replica } from '../../state/replica.js'
import type { Context } from '../../step.js'
import type { Comparison } from '../comparison.js'
import type { SentPositionalDigest } from './encode-peers.js'
import { HeartbeatIncrements, incrementAt, restoreHeartbeats } from './heartbeat-encoding.js'
import type { VersionsFingerprint } from './versions-fingerprint.js'

/** Stands for a peer in a section that differs from the one here. */
export const unknownSlot = -2

/** A positional digest with the peers that its positions refer to. */
export interface ResolvedDigest {
  /** The slot of the peer at each position of the digest. */
  readonly slots: readonly number[]
  /** The whole heartbeat at each position; 0 for none. */
  readonly heartbeats: readonly number[]
  /** The sections that differ here; `undefined` if the whole membership list is the same. */
  readonly differentSections: readonly number[] | undefined
}

/**
 * Finds the peers of a positional digest. `undefined` if this node cannot read it: the membership list differs and there are no
 * sections, or the heartbeats are too far from those that this node knows.
 */
export const resolvePositions = (
  digest: PositionalDigest,
  list: MembershipList,
  state: DigestView,
): ResolvedDigest | undefined => {
  const isSameList = digest.listFingerprint === list.fingerprint
  if (digest.sections !== undefined) return isSameList ? resolveList(digest, list) : resolveSections(digest, list)
  return isSameList ? resolveTruncated(digest, list, state) : undefined
}

const resolveTruncated = (
  digest: WholeListDigest,
  list: MembershipList,
  state: DigestView,
): ResolvedDigest | undefined => {
  const { firstPosition, truncatedHeartbeats } = digest
  if (firstPosition >= list.size || truncatedHeartbeats.length > list.size) return undefined
  const slots = list.slotsFrom(firstPosition, truncatedHeartbeats.length)
  const heartbeats = restoreHeartbeats(digest, state.heartbeats(slots))
  return heartbeats && { slots, heartbeats, differentSections: undefined }
}

const resolveList = (
  { firstPosition, heartbeats }: SectionedDigest,
  list: MembershipList,
): ResolvedDigest | undefined => {
  if (firstPosition >= list.size || heartbeats.length > list.size) return undefined
  return { slots: list.slotsFrom(firstPosition, heartbeats.length), heartbeats, differentSections: undefined }
}

const resolveSections = ({ heartbeats, sections }: SectionedDigest, list: MembershipList): ResolvedDigest => {
  const { sectionCount, firstSection, sizes, fingerprints } = sections
  const slots: number[] = []
  const differentSections: number[] = []
  for (const [i, size] of sizes.entries()) {
    const index = (firstSection + i) % sectionCount
    const ours = list.section(index, sectionCount)
    const isSame = size === ours.size && (fingerprints[i] ?? 0) === ours.fingerprint
    if (!isSame) differentSections.push(index)
    for (let offset = 0; offset < size && slots.length < heartbeats.length; offset++) {
      slots.push(isSame ? (list.slots[ours.start + offset] as number) : unknownSlot)
    }
  }
  return { slots, heartbeats, differentSections }
}

/** The answer to a positional digest. */
export interface PositionalAnswer {
  /** `null` if this node could not read the digest. */
  readonly reply: PositionalReply | null
  /** The sections that differ here; `undefined` if the whole membership list is the same. */
  readonly differentSections: readonly number[] | undefined
  readonly bytes: number
}

interface Comparing {
  /** `undefined` if the digest has only a fingerprint of the versions. */
  readonly versions: Versions | undefined
  /** Collects the differences that need rows and deltas. */
  readonly comparison: Comparison
  readonly increments: HeartbeatIncrements
}

/**
 * Answers positional digests, and merges the replies to this node's own. See lines 4 to 7 of the example in
 * positional-digest.ts.
 */
export class PositionalDigestReader {
  /** @param receiveOwnName Called with what a digest says about this node itself. */
  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly merger: StateMerger,
    private readonly versionsFingerprint: VersionsFingerprint,
    private readonly receiveOwnName: (row: DigestRow) => void,
  ) {}

  /**
   * Merges the heartbeats of a digest, and answers it with at most `budget` bytes. Newer heartbeats go into the answer; all other
   * differences go into `comparison`.
   */
  compare(digest: PositionalDigest, comparison: Comparison, budget: number): PositionalAnswer {
    const { sizes } = this.context
    const { listFingerprint } = digest
    const resolved = resolvePositions(digest, this.peers.store.membershipList, this.peers.digestView)
    if (resolved === undefined) return { reply: null, differentSections: undefined, bytes: sizes.positional }
    const { differentSections } = resolved
    const frameBytes = sizes.positional + (differentSections === undefined ? 0 : sizes.sections)
    const digits = (budget - frameBytes) / sizes.digit
    const mayBeWide = digest.sections === undefined && digest.upperDigits !== undefined
    const increments = new HeartbeatIncrements(mayBeWide ? (digits - 1) / 2 : digits, mayBeWide)
    const hasVersions = typeof digest.versions !== 'number'
    this.#compareAll(resolved, { versions: hasVersions ? digest.versions : undefined, comparison, increments })
    const versionsDiffer = !hasVersions && digest.versions !== this.versionsFingerprint.value ? true : undefined
    const reply: PositionalReply = { listFingerprint, ...increments.texts, versionsDiffer }
    return { reply, differentSections, bytes: frameBytes + increments.length * sizes.digit }
  }

  /** Merges the newer heartbeats in the reply to a digest, if the membership list has not changed since then. */
  applyReply({ digest, heartbeats }: SentPositionalDigest, reply: PositionalReply): void {
    const { membershipList } = this.peers.store
    const { listFingerprint } = reply
    if (listFingerprint !== digest.listFingerprint || listFingerprint !== membershipList.fingerprint) return
    const count = Math.min(reply.heartbeatIncrements.length, heartbeats.length)
    const slots = membershipList.slotsFrom(digest.firstPosition, count)
    for (const [position, slot] of slots.entries()) {
      const increment = incrementAt(reply, position)
      const sent = heartbeats[position] as number
      if (increment === 0 || sent === 0) continue
      const heartbeat = Math.min(Number.MAX_SAFE_INTEGER, sent + increment)
      if (slot !== ownSlot) this.merger.mergeHeartbeat(slot, heartbeat)
      else this.receiveOwnName(rowOf(this.context.own, heartbeat, undefined, position))
    }
  }

  #compareAll({ slots, heartbeats }: ResolvedDigest, comparing: Comparing): void {
    const count = Math.min(heartbeats.length, slots.length)
    for (let position = 0; position < count; position++) {
      const slot = slots[position] as number
      const heartbeat = heartbeats[position] as number
      if (heartbeat === 0 || slot === unknownSlot) continue
      if (slot === ownSlot) this.#compareOwn(heartbeat, position, comparing)
      else this.#comparePeer(slot, heartbeat, position, comparing)
    }
  }

  #comparePeer(slot: number, heartbeat: number, position: number, comparing: Comparing): void {
    const { versions, comparison, increments } = comparing
    const { store } = this.peers
    this.merger.mergeHeartbeat(slot, heartbeat)
    const isAlive = store.isAlive(slot)
    const increment = store.heartbeat(slot) - heartbeat
    if (isAlive && increment > 0) increments.set(position, increment)
    const needsNoRow = isAlive && increment <= increments.max
    const areVersionsSame =
      versions === undefined ||
      (store.digestMaxVersion(slot) === (versions.max[position] ?? 0) &&
        store.digestGcVersion(slot) === (versions.gc[position] ?? 0))
    if (needsNoRow && areVersionsSame) return
    const replica = new Replica(store, slot)
    const row = rowOf(replica, heartbeat, versions, position)
    if (versions !== undefined) replica.heardOf(row.maxVersion, this.context.now.monotonicMs)
    if (needsNoRow) comparison.compareVersions(row, replica)
    else comparison.compareRow(row, replica)
  }

  #compareOwn(heartbeat: number, position: number, { versions, comparison, increments }: Comparing): void {
    const { own } = this.context
    const row = rowOf(own, heartbeat, versions, position)
    this.receiveOwnName(row)
    const increment = own.heartbeat - heartbeat
    if (increment > 0) increments.set(position, increment)
    if (increment <= increments.max) comparison.compareVersions(row, own)
    else comparison.compareRow(row, own)
  }
}

/** What a digest says at a position, as a row. Without versions in the digest, they count as equal. */
const rowOf = (peer: PeerState, heartbeat: number, versions: Versions | undefined, position: number): DigestRow => ({
  name: peer.name,
  generation: peer.generation,
  heartbeat,
  maxVersion: versions === undefined ? digestMaxVersion(peer) : (versions.max[position] ?? 0),
  gcVersion: versions === undefined ? digestGcVersion(peer) : (versions.gc[position] ?? 0),
  status: 'alive',
  ageMs: 0,
})
