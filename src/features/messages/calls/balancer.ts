import type { PeerName } from '../../../gossip/index.js'

/** A node that keeps failing still gets one call in this many rounds, and so can show that it works again. */
const maxSkippedRounds = 10

/**
 * Balances the calls of one topic: it picks the node with the fewest outstanding calls, and breaks ties round-robin.
 *
 * A node that fails fast never has an outstanding call, and would attract most calls. So it is skipped for one round per consecutive
 * failure.
 */
export class Balancer {
  readonly #failing = new Map<PeerName, { failures: number; chosenAtCall: number }>()
  #calls = 0
  #lastIndex = -1

  /** @param openCallsOf Is `Infinity` for a node that cannot take the call. */
  choose(nodes: readonly PeerName[], openCallsOf: (peer: PeerName) => number): PeerName | undefined {
    for (const peer of this.#failing.keys()) if (!nodes.includes(peer)) this.#failing.delete(peer)
    const isSkipped = (peer: PeerName): boolean => {
      const failing = this.#failing.get(peer)
      return failing !== undefined && this.#calls - failing.chosenAtCall < (1 + failing.failures) * nodes.length
    }
    const peer =
      this.#leastBusy(nodes, (one) => (isSkipped(one) ? Infinity : openCallsOf(one))) ??
      this.#leastBusy(nodes, openCallsOf)
    if (peer === undefined) return undefined
    this.#calls += 1
    const failing = this.#failing.get(peer)
    if (failing !== undefined) failing.chosenAtCall = this.#calls
    return peer
  }

  succeeded(peer: PeerName): void {
    this.#failing.delete(peer)
  }

  failed(peer: PeerName): void {
    const { failures = 0, chosenAtCall = this.#calls } = this.#failing.get(peer) ?? {}
    this.#failing.set(peer, { failures: Math.min(failures + 1, maxSkippedRounds), chosenAtCall })
  }

  #leastBusy(nodes: readonly PeerName[], openCallsOf: (peer: PeerName) => number): PeerName | undefined {
    const first = this.#lastIndex + 1
    let fewest = Infinity
    for (let i = first; i < first + nodes.length; i++) {
      const open = openCallsOf(nodes[i % nodes.length] as PeerName)
      if (open >= fewest) continue
      fewest = open
      this.#lastIndex = i % nodes.length
    }
    return fewest === Infinity ? undefined : nodes[this.#lastIndex]
  }
}
