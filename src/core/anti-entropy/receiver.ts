import type { Hearsay } from '../membership/admission.js'
import type { Identity } from '../membership/identity.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { StateMerger } from '../membership/state-merger.js'
import type { DeltasMessage, DigestRow, PeerName, ReplyMessage, RumorMessage } from '../protocol/message.js'
import type { PeerState } from '../state/peer-state.js'
import type { Channel, Context } from '../step.js'
import { manyNewPeers } from '../tuning.js'
import type { Pulls } from './pulls.js'

/** Receives rows and deltas. Those about other peers are merged into the state; those about this node's own name are checked. */
export class Receiver {
  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly merger: StateMerger,
    private readonly identity: Identity,
    private readonly hearsay: Hearsay,
    private readonly pulls: Pulls,
  ) {}

  /** Returns the state of the peer in the row, if this node knows it. */
  receiveRow(row: DigestRow, sender: PeerName): PeerState | undefined {
    if (row.name !== this.context.own.name) return this.merger.mergeRow(row, sender)
    if (row.generation !== 0) this.identity.heard(row)
    return this.context.own
  }

  /** Merges deltas, and pulls what their sender has beyond them. Returns whether the message was full, so that it may lack further peers. */
  receiveDeltas(message: ReplyMessage | DeltasMessage | RumorMessage, channel: Channel): boolean {
    const { type, sender, deltas } = message
    const isRumor = type === 'rumor'
    const isPulled = type === 'deltas' && message.pull !== undefined
    const route = isRumor ? channel : 'address'
    const sizeBefore = this.peers.size
    let isCut = false
    this.merger.reviveFailed(deltas)
    for (const delta of deltas) {
      if (delta.name === this.context.own.name) {
        this.identity.heard(delta)
        continue
      }
      const isAnnounced = this.hearsay.confirm(delta.name) || this.pulls.isRumor(delta.name)
      if (this.merger.mergeDelta(delta, sender.name, isRumor || isAnnounced)) isCut = true
      this.pulls.offered(delta, sender, isPulled ? undefined : route)
    }
    return isCut || this.peers.size - sizeBefore >= manyNewPeers
  }
}
