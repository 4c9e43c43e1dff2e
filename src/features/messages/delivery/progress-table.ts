import type { PeerName } from '../../../gossip/index.js'
import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import { type Directory, maxRememberedEndpoints } from './directory.js'

/** How far we've read in a sender's queue. Persists across connections. */
export interface ReceiveProgress {
  /**
   * Identifies the sending endpoint. Endpoint IDs aren't authenticated, so the key includes the peer's name. Otherwise,
   * one peer could overwrite another's progress by claiming its ID.
   */
  readonly key: string
  queueId: number
  nextNumber: number
  messages: number
  /**
   * How many of the sender's broadcasts we've accounted for. This includes those we received, those we reported as a
   * gap and those sent before we were ready. It isn't reset when the sender starts a new queue.
   */
  broadcasts: number
}

/**
 * Tracks our progress for each sender. While an endpoint is in the directory, we keep its progress no matter how long
 * it's idle. We also keep the progress of recent endpoints that aren't in the directory, because their last frames and
 * final broadcast count may still arrive.
 */
export class ProgressTable {
  readonly #present = new Map<PeerName, ReceiveProgress>()
  readonly #recent = new BoundedMap<string, ReceiveProgress>(maxRememberedEndpoints)

  constructor(private readonly directory: Directory) {
    directory.changes$.subscribe((peer) => this.#follow(peer))
  }

  /** Returns an endpoint's progress, starting at 0 if it's new. */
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
