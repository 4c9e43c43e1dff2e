import type { NodeInstant } from '../../../../lib/pure/clock.js'
import type { PeerName, SuspicionReport } from '../messages/message.js'
import { maxReporters } from '../tuning.js'

/**
 * If this many nodes can't connect to a peer, it isn't just paused, because the kernel still accepts connections for a
 * paused process.
 */
const unreachableQuorum = 2

/**
 * Reports from nodes that can't reach a peer, as in SWIM. The peer is declared failed unless it refutes them in time.
 */
export class Suspicion {
  /** Only a heartbeat above this one refutes the suspicion. */
  heartbeat = 0
  /** Nodes whose probes the peer did not answer. */
  unansweredBy: readonly PeerName[] = []
  /** Nodes that could not connect to the peer. */
  unreachableFrom: readonly PeerName[] = []
  /** When this node heard of the suspicion, in awake time. */
  sinceMs = -Infinity
  /** The same moment on the monotonic clock, which also runs while this node is overloaded. */
  sinceMonotonicMs = -Infinity
  /**
   * When we learned that a second node can't connect to the peer. If only one node has reported that so far, this is
   * when we got its report.
   */
  unreachableSinceMs = -Infinity

  get reporters(): PeerName[] {
    return union(this.unansweredBy, this.unreachableFrom)
  }

  /**
   * Whether we can rule out a pause because enough nodes couldn't connect. `nodeCount` is the number of possible
   * reporters.
   */
  isCrash(nodeCount: number): boolean {
    return this.unreachableFrom.length >= Math.min(unreachableQuorum, nodeCount)
  }

  /** Whether the suspicion needs no further confirmations. */
  isConfirmed(nodeCount: number): boolean {
    return this.isCrash(nodeCount) || this.reporters.length >= Math.min(maxReporters, nodeCount)
  }

  isRefutedBy(heartbeat: number): boolean {
    return heartbeat > this.heartbeat
  }

  /**
   * Merges a report and returns whether it added anything. A report with a higher heartbeat restarts the timeout: the
   * peer's refutation of the earlier report may be too low to refute this one, so it needs time to send another.
   */
  merge(report: Omit<SuspicionReport, 'name' | 'generation'>, now: NodeInstant): boolean {
    const { heartbeat, unansweredBy, unreachableFrom } = this
    this.heartbeat = Math.max(heartbeat, report.heartbeat)
    this.unansweredBy = union(unansweredBy, report.unansweredBy).slice(0, maxReporters)
    this.unreachableFrom = union(unreachableFrom, report.unreachableFrom).slice(0, maxReporters)
    const isHigher = this.heartbeat > heartbeat
    const isUnreachable = this.unreachableFrom.length > unreachableFrom.length
    if (isHigher) {
      this.sinceMs = now.awakeMs
      this.sinceMonotonicMs = now.monotonicMs
    }
    if (isHigher || (isUnreachable && unreachableFrom.length < unreachableQuorum)) this.unreachableSinceMs = now.awakeMs
    return isHigher || isUnreachable || this.unansweredBy.length > unansweredBy.length
  }
}

const union = (some: readonly PeerName[], more: readonly PeerName[]): PeerName[] => [...new Set([...some, ...more])]
