import { packDelta } from '../state/digests/scuttle-depth.js'
import { entryBytesOf, isCut } from '../state/maps/entry.js'
import { announcementOf, type PeerState } from '../state/maps/peer-state.js'
import type { Delta } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import type { PeerChange } from './merge.js'
import { rumorBytes } from './rumors.js'

/** How a node passes writes down a tree: that of their writer in `broadcast`, and that of a collector in `batches`. */

/** The writes that wait to be sent: those after one version of each member, however much it writes. */
export type ForwardQueue = Map<PeerState, number>

/** The writes among some changes. The values that arrive with the introduction of a peer do not count: they spread with its join. */
export const newsIn = (changes: readonly PeerChange[]): PeerChange[] => {
  const introduced = new Set(changes.filter(({ kind }) => kind === 'introduced').map(({ peer }) => peer))
  return changes.filter(({ kind, peer }) => kind === 'written' && !introduced.has(peer))
}

/** A member that has restarted has a new replica, to which a queued version does not apply. */
export const isLiveMember = ({ peers }: State<'peers'>, member: PeerState): boolean =>
  member.status === 'alive' && peers.stateOf(member.name) === member

/** Takes the deltas that fit into half a message from a queue. */
export const takeDeltas = (
  state: State<'own' | 'peers'>,
  queue: ForwardQueue,
  deltaOf: (member: PeerState, fromVersion: number) => Delta,
): Delta[] => {
  const deltas: Delta[] = []
  let freeBytes = rumorBytes(state)
  for (const [member, fromVersion] of queue) {
    if (isLiveMember(state, member) && member.resync === undefined) {
      const delta = deltaOf(member, fromVersion)
      const bytes = state.sizes.deltaHeader(member) + entryBytesOf([delta])
      if (bytes <= freeBytes) {
        deltas.push(delta)
        freeBytes -= bytes
      } else if (deltas.length > 0) break
    }
    queue.delete(member)
  }
  return deltas
}

/** The writes after a version if they fit into `maxBytes`, and otherwise their announcement. A child pulls those at its own pace. */
export const forwardedDelta = (state: State<'own'>, peer: PeerState, fromVersion: number, maxBytes: number): Delta => {
  const { sizes, now } = state
  const bytes = Math.min(maxBytes, rumorBytes(state))
  const delta = packDelta({ peer, fromVersion, isWholeMap: false }, bytes, sizes, now.monotonicMs)?.delta
  return delta === undefined || isCut(delta) ? announcementOf(peer, now.monotonicMs) : delta
}

/** Flow control: a child whose credit does not cover the writes gets their announcements. Its pull then renews the credit. */
export const spendCredit = (child: Replica, deltas: readonly Delta[]): readonly Delta[] =>
  child.sent.tryForward(entryBytesOf(deltas))
    ? deltas
    : deltas.map((delta) => ({ ...delta, fromVersion: delta.toVersion, entries: [] }))
