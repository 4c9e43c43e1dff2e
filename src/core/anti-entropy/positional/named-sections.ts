import { pickSome } from '../../lib/random.js'
import type { PeerTable } from '../../membership/peer-table.js'
import type { DigestMessage, PeerName, PositionalDigest, PositionalReply } from '../../protocol/message.js'
import { ownSlot } from '../../state/membership-list.js'
import { digestRowOf, type PeerState } from '../../state/peer-state.js'
import { Replica } from '../../state/replica.js'
import type { Context } from '../../step.js'
import type { RowList } from '../message-budget.js'
import type { PositionalAnswer } from './positional-digest-reader.js'

/** The peers in one of `count` sections of the membership list that are gossiped. */
export const membersOf = ({ own }: Context, peers: PeerTable, index: number, count: number): PeerState[] => {
  const { membershipList } = peers.store
  const { start, size } = membershipList.section(index, count)
  return membershipList.slots
    .slice(start, start + size)
    .map((slot): PeerState => (slot === ownSlot ? own : new Replica(peers.store, slot)))
    .filter((peer) => peers.isGossiped(peer))
}

/** The sections for which a reply lists all peers by name; none if the reply is not for `digest`. */
export const namedIn = (
  reply: PositionalReply | null | undefined,
  digest: PositionalDigest | undefined,
): readonly { readonly index: number; readonly count: number }[] => {
  if (!reply?.namedSections || digest?.sections === undefined) return []
  if (reply.listFingerprint !== digest.listFingerprint) return []
  const { sectionCount } = digest.sections
  return [...new Set(reply.namedSections)].map((index) => ({ index, count: sectionCount }))
}

/**
 * Adds a row for each peer in sections that differ between the two nodes, as many sections as fit into `budget` bytes. Returns the
 * answer with the numbers of these sections. The initiator then knows which peers each side lacks.
 *
 * If not even one section fits, some of its rows are added, so that the initiator can request these peers.
 */
export const nameSections = (
  context: Context,
  peers: PeerTable,
  answer: PositionalAnswer,
  { positional, sender }: Pick<DigestMessage, 'positional' | 'sender'>,
  list: RowList,
  budget: number,
): PositionalAnswer => {
  const { reply, differentSections } = answer
  const sections = positional?.sections
  if (reply === null || differentSections === undefined || sections === undefined) return answer
  const { sizes, random, now } = context
  const listed = new Set<PeerName>(list.rows.map(({ name }) => name))
  const named: number[] = []
  let { bytes } = answer
  for (const index of pickSome(random, differentSections, differentSections.length)) {
    const members = membersOf(context, peers, index, sections.sectionCount).filter(({ name }) => !listed.has(name))
    const rows = members.map((peer) => digestRowOf(peer, now.monotonicMs))
    const indexBytes = sizes.number(index)
    if (!list.addWhole(rows, budget - bytes - indexBytes)) {
      if (named.length === 0) list.addAll(pickSome(random, rows, rows.length), budget - bytes)
      break
    }
    bytes += indexBytes
    named.push(index)
  }
  // with no named sections the initiator does not send the peers that are unknown here
  const namedSections = peers.asksForUnknownPeersAt(sender.address) ? named : []
  return { ...answer, reply: { ...reply, namedSections }, bytes }
}
