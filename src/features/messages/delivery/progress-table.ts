import type { PeerName } from '../../../gossip/index.js'
import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import { type Directory, maxRememberedEndpoints } from './directory.js'

/** How far this node has read the queue of a sender. It outlives the connections. */
export interface ReceiveProgress {
  /** Names the endpoint of the sender. It includes the name of the peer, because only that is authenticated. */
  readonly key: string
  queueId: number
  nextNumber: number
  messages: number
  /** The broadcasts that have arrived, were reported as a gap, or came before this node was ready. They count across queues. */
  broadcasts: number
}

/**
 * The progress of each sender. The table never forgets an endpoint that the directory has, however long that is quiet. Of the other
 * endpoints it remembers the latest ones, because their last frames and their final count of broadcasts may still arrive.
 */
export class ProgressTable {
  readonly #present = new Map<PeerName, ReceiveProgress>()
  readonly #recent = new BoundedMap<string, ReceiveProgress>(maxRememberedEndpoints)

  constructor(private readonly directory: Directory) {
    directory.changes$.subscribe((peer) => this.#follow(peer))
  }

  /** The progress of an unknown endpoint begins at 0. */
  of(peer: PeerName, endpointId: string): ReceiveProgress {
    const key = JSON.stringify([peer, endpointId])
    const present = this.#present.get(peer)
    if (present?.key === key) return present
    const progress = this.#recent.get(key) ?? { key, queueId: 0, nextNumber: 0, messages: 0, broadcasts: 0 }
    if (this.directory.find(peer)?.endpointId === endpointId) this.#present.set(peer, progress)
    else this.#recent.set(key, progress)
    return progress
  }

  #follow(peer: PeerName): void {
    const before = this.#present.get(peer)
    if (before !== undefined) this.#recent.set(before.key, before)
    this.#present.delete(peer)
    const endpoint = this.directory.find(peer)
    if (endpoint !== undefined) this.#recent.delete(this.of(peer, endpoint.endpointId).key)
  }
}
