import { Backoff } from '../lib/backoff.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerName } from '../protocol/message.js'
import { maxBackoffRounds, maxBackoffs, minBackoffRounds } from './tuning.js'

/**
 * Tracks peers that failed a probe but proved to be alive, as happens when a link is cut. For a while their failed probes
 * do not count, unless their heartbeats stop too. Each false alarm costs several nodes a probe, so the backoff doubles
 * until the peer answers this node again.
 */
export class SuspicionBackoff {
  readonly #backoffs = new BoundedMap<PeerName, Backoff>(maxBackoffs)

  constructor(private readonly roundIntervalMs: number) {}

  isActive(name: PeerName, nowMs: number): boolean {
    return this.#backoffs.get(name)?.isActive(nowMs) === true
  }

  /** The peer is alive, though it did not answer this node or others. */
  begin(name: PeerName, nowMs: number): void {
    if (this.isActive(name, nowMs)) return
    const { roundIntervalMs } = this
    const backoff =
      this.#backoffs.get(name) ?? new Backoff(minBackoffRounds * roundIntervalMs, maxBackoffRounds * roundIntervalMs)
    backoff.failed(nowMs)
    this.#backoffs.set(name, backoff)
  }

  /** The peer answered this node. */
  end(name: PeerName): void {
    this.#backoffs.delete(name)
  }
}
