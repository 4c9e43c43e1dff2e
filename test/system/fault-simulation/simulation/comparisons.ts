import { digestRowOf } from '../../../../src/gossip/core/state/maps/peer-state.js'
import type { DigestRow, PeerName } from '../../../../src/gossip/core/state/messages/message.js'
import type { Step } from '../checkers/index.js'

type Copy = Pick<DigestRow, 'name' | 'generation' | 'gcVersion'>

const keyOf = (holder: PeerName, { name, generation, gcVersion }: Copy): string =>
  `${holder} ${name} ${generation} ${gcVersion}`

/**
 * Records the exchanges that should have raised a copy's gc version. Without new writes, a gc version only spreads when
 * a digest lists the writer, and the node on the other side has a higher one.
 */
export class GcComparisons {
  /** When each copy was first compared with one that differed only in having a higher gc version. */
  readonly #firstMs = new Map<string, number>()

  step({ node, input }: Step, nowMs: number): void {
    if (input.kind !== 'message' || input.message.type !== 'digest') return
    const { sender, rows, declined = [] } = input.message
    for (const theirs of rows) {
      const peer = node.peers.stateOf(theirs.name)
      if (peer?.generation !== theirs.generation) continue
      const ours = digestRowOf(peer, nowMs)
      if (ours.maxVersion !== theirs.maxVersion || ours.gcVersion === theirs.gcVersion) continue
      const isSenderBehind = theirs.gcVersion < ours.gcVersion
      if (isSenderBehind && declined.includes(theirs.name)) continue // a probe, for example, asks for no delta
      const key = isSenderBehind ? keyOf(sender.name, theirs) : keyOf(node.own.name, ours)
      if (!this.#firstMs.has(key)) this.#firstMs.set(key, nowMs)
    }
  }

  /** Returns whether an exchange had compared this copy with one that had a higher gc version by `atMs`. */
  wasCompared(holder: PeerName, copy: Copy, atMs: number): boolean {
    return (this.#firstMs.get(keyOf(holder, copy)) ?? Infinity) <= atMs
  }
}
