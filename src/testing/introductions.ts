import type { Delta, DeltasMessage } from '../core/state/messages/message.js'
import type { GossipNode } from '../core/node.js'
import { deltaOf } from '../core/state/digests/scuttle-depth.js'
import { deltaEntryOf } from '../core/state/maps/entry.js'
import { senderOf } from '../core/state/maps/peer-state.js'
import { jsonSizes } from '../network/wire/sizes.js'

/** A node, and what its monotonic clock shows. */
export interface Member {
  readonly node: GossipNode
  readonly nowMs: number
}

/** For each member, a message from the previous member that contains the current state of all members. */
export const introductionsAmong = (members: readonly Member[], cluster: string): DeltasMessage[] => {
  const deltas = members.map(({ node, nowMs }) => wholeMap(node.own, nowMs))
  return members.map((_, i) => {
    const sender = senderOf((members.at(i - 1) as Member).node.own)
    return { type: 'deltas', cluster, sender, deltas }
  })
}

const wholeMap = (own: GossipNode['own'], nowMs: number): Delta => {
  const entries = [...own.entries].map((entry) => deltaEntryOf(entry, nowMs, jsonSizes))
  return deltaOf(own, 0, own.maxVersion, entries, nowMs)
}
