import type { PeerName, SuspicionReport } from '../messages/message.js'
import { maxReporters, unreachableQuorum } from '../tuning.js'

/**
 * The suspicion that a peer has failed, as in SWIM: nodes that cannot reach the peer report it to everybody. The peer refutes it by a
 * heartbeat above the one reported. Without a refutation in time it is declared failed.
 */
export class Suspicion {
  /** Only a heartbeat above this one refutes the suspicion. */
  heartbeat = 0
  readonly #unansweredBy = new Set<PeerName>()
  readonly #unreachableFrom = new Set<PeerName>()
  /** When this node heard of the suspicion, in awake time. */
  sinceMs = -Infinity
  /**
   * When this node learned that a second node cannot connect to the peer. With only one such node, when it learned of
   * that one.
   */
  unreachableSinceMs = -Infinity
  /** When this node last passed the suspicion on. */
  spreadMs = -Infinity

  /** Nodes whose probes the peer did not answer. */
  get unansweredBy(): readonly PeerName[] {
    return [...this.#unansweredBy]
  }

  /** Nodes that could not connect to the peer. */
  get unreachableFrom(): readonly PeerName[] {
    return [...this.#unreachableFrom]
  }

  /** How many nodes report the suspicion. */
  get reporters(): number {
    return new Set([...this.#unansweredBy, ...this.#unreachableFrom]).size
  }

  isReportedByOthers(own: PeerName): boolean {
    return this.reporters > (this.#unansweredBy.has(own) || this.#unreachableFrom.has(own) ? 1 : 0)
  }

  isRefutedBy(heartbeat: number): boolean {
    return heartbeat > this.heartbeat
  }

  /**
   * Adds a report. Returns whether it said anything new. A higher heartbeat gives the peer the full time again, as it may have refuted
   * the lower one.
   */
  merge(
    { heartbeat, unansweredBy, unreachableFrom }: Omit<SuspicionReport, 'name' | 'generation'>,
    nowMs: number,
  ): boolean {
    const isHigher = heartbeat > this.heartbeat
    if (isHigher) {
      this.heartbeat = heartbeat
      this.sinceMs = nowMs
    }
    const isConfirmed = addSome(this.#unansweredBy, unansweredBy)
    const hadQuorum = this.#unreachableFrom.size >= unreachableQuorum
    const isUnreachable = addSome(this.#unreachableFrom, unreachableFrom)
    if (isHigher || (isUnreachable && !hadQuorum)) this.unreachableSinceMs = nowMs
    return isUnreachable || isConfirmed || isHigher
  }
}

/** Adds names up to `maxReporters`. Returns whether the set grew. */
const addSome = (reporters: Set<PeerName>, names: readonly PeerName[]): boolean => {
  const { size } = reporters
  for (const name of names) if (reporters.size < maxReporters) reporters.add(name)
  return reporters.size > size
}
