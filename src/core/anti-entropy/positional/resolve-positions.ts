import type { PositionalDigest, SectionedDigest, WholeListDigest } from '../../protocol/message.js'
import type { DigestView } from '../../state/digest-view.js'
import type { MembershipList } from '../../state/membership-list.js'
import { restoreHeartbeats } from './truncated-heartbeats.js'

/** Stands for a peer in a section that differs from the one here. */
export const unknownSlot = -2

/** A positional digest with the peers that its positions refer to. */
export interface ResolvedDigest {
  /** By position in the digest. */
  readonly slots: readonly number[]
  /** By position; 0 for none. */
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
