import { catchError, concat, EMPTY, from, ignoreElements, type Observable } from 'rxjs'
import type { Messages } from '../../features/messages/index.js'
import type { Gossip, Peer, PeerName } from '../../gossip/index.js'
import { BoundedMap } from '../../lib/pure/bounded-map.js'

/** Limits how many names we remember. A peer that we've forgotten counts as a possible publisher. */
const maxNames = 10_000

/**
 * Tracks the peers that we've seen ready, but never with a PubSub. They don't publish, so their crashes lose no events.
 *
 * We go by name rather than generation, because a gap doesn't say which of a peer's processes caused it.
 */
export class Bystanders {
  readonly #hasHadPubSub = new BoundedMap<PeerName, boolean>(maxNames)

  constructor(gossip: Gossip, messages: Pick<Messages, 'peers$' | 'ready'>) {
    // Until `messages` is ready, we may know that a peer is ready but not yet that it has a PubSub.
    const ready$: Observable<never> = from(messages.ready()).pipe(
      ignoreElements(),
      catchError(() => EMPTY),
    )
    const watching = concat(ready$, gossip.peers$).subscribe((peers) => this.#noteReady(peers.values()))
    messages.peers$.subscribe({
      next: (publishers) => publishers.forEach((name) => this.#hasHadPubSub.set(name, true)),
      complete: () => watching.unsubscribe(),
    })
  }

  has(peer: PeerName | undefined): boolean {
    return peer !== undefined && this.#hasHadPubSub.get(peer) === false
  }

  #noteReady(peers: Iterable<Peer>): void {
    for (const { name, isReady } of peers)
      if (isReady) this.#hasHadPubSub.set(name, this.#hasHadPubSub.get(name) ?? false)
  }
}
