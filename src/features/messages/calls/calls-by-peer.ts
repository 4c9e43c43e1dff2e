import type { PeerName } from '../../../gossip/index.js'

/** Open calls, indexed by remote peer and then by ID. */
export class CallsByPeer<T extends { readonly id: number }> {
  readonly #byPeer = new Map<PeerName, Map<number, T>>()

  get(peer: PeerName, id: number): T | undefined {
    return this.#byPeer.get(peer)?.get(id)
  }

  /** Returns a copy of a peer's calls, in insertion order. */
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
    this.#byPeer.getOrInsertComputed(peer, () => new Map()).set(call.id, call)
  }

  /** Removes this exact call. A restarted peer reuses IDs, so matching by ID alone could remove a newer call. */
  delete(peer: PeerName, call: T): void {
    const calls = this.#byPeer.get(peer)
    if (calls?.get(call.id) === call) calls.delete(call.id)
    // Don't reuse empty Maps: once in V8's old generation, they keep deleted calls alive until a full GC.
    if (calls?.size === 0) this.#byPeer.delete(peer)
  }
}
