import type { PeerName } from '../../../gossip/index.js'

/** The open calls of one side, by the peer at the other side and then by id. */
export class CallsByPeer<T extends { readonly id: number }> {
  readonly #byPeer = new Map<PeerName, Map<number, T>>()

  get(peer: PeerName, id: number): T | undefined {
    return this.#byPeer.get(peer)?.get(id)
  }

  /** A copy, in the order in which the calls were added. */
  of(peer: PeerName): T[] {
    return [...(this.#byPeer.get(peer)?.values() ?? [])]
  }

  all(): T[] {
    return [...this.#byPeer.keys()].flatMap((peer) => this.of(peer))
  }

  countOf(peer: PeerName): number {
    return this.#byPeer.get(peer)?.size ?? 0
  }

  add(peer: PeerName, call: T): void {
    const calls = this.#byPeer.get(peer)
    if (calls === undefined) this.#byPeer.set(peer, new Map([[call.id, call]]))
    else calls.set(call.id, call)
  }

  /** Leaves another call with the same id alone, because the next process of a peer counts from the start. */
  delete(peer: PeerName, call: T): void {
    const calls = this.#byPeer.get(peer)
    if (calls?.get(call.id) === call) calls.delete(call.id)
    // A new Map is cheaper than a reused one: in V8's old generation, a Map keeps deleted calls alive until a full collection.
    if (calls?.size === 0) this.#byPeer.delete(peer)
  }
}
