import type { PeerName } from '../../../gossip/index.js'

/** Caps how many rounds a failing node is skipped, so it still gets a chance to show that it has recovered. */
const maxSkippedRounds = 10

/**
 * Load-balances one topic's calls by picking the node with the fewest in flight, breaking ties round-robin.
 *
 * A node that fails fast would look idle and attract most of the calls, so we skip it for one round per consecutive
 * failure.
 */
export class Balancer {
  readonly #failing = new Map<PeerName, { failures: number; chosenAtCall: number }>()
  #calls = 0
  #lastIndex = -1

  /** @param openCallsOf Returns a node's in-flight call count, or `Infinity` if it can't take the call. */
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
