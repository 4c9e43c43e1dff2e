import type { NodeInstant } from '../../../../lib/pure/clock.js'
import type { PeerName, SuspicionReport } from '../messages/message.js'
import { maxReporters } from '../tuning.js'

/** Two nodes that cannot connect to a peer rule out a mere pause. */
const unreachableQuorum = 2

/** The reports of the nodes that cannot reach a peer, as in SWIM. The peer fails unless it refutes them in time. */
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
  /** When this node learned that a second node cannot connect to the peer, or else that the first one cannot. */
  unreachableSinceMs = -Infinity

  get reporters(): PeerName[] {
    return union(this.unansweredBy, this.unreachableFrom)
  }

  /** Whether enough nodes cannot connect to the peer to rule out a pause. `nodeCount`: how many nodes could report it. */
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

  /** Returns whether the report is news. A higher heartbeat restarts the time, as the peer may have refuted the lower one. */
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
