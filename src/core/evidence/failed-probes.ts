import type { PeerName } from '../protocol/message.js'
import { type LossEstimate, unansweredPhi } from './loss-rate.js'
import { unreachablePhi } from './tuning.js'

/** The state of the indirect probes of one peer. */
export interface IndirectProbing {
  readonly startedMs: number
  /** The nodes that were asked to probe the peer. */
  readonly helpers: ReadonlySet<PeerName>
  /** The helpers that could not connect to the peer. */
  readonly unreachableFrom: Set<PeerName>
}

/** This node's failed probes of one peer since the peer's last ack or fresh heartbeat. */
export class FailedProbes {
  /** Probes without an ack in time. */
  unanswered = 0
  /** Attempts to connect that were refused or timed out. */
  unreachable = 0
  /** Set once others were asked to probe the peer. */
  indirect: IndirectProbing | undefined
  /** Nodes that say in their digests that the peer has failed. */
  readonly reportedFailedBy = new Set<PeerName>()

  /**
   * @param staleHeartbeat Heartbeats up to this one may be older than the first failed probe: other nodes still pass them on, and they
   * do not prove that the peer is alive.
   */
  constructor(readonly staleHeartbeat: number) {}

  get count(): number {
    return this.unanswered + this.unreachable
  }

  /** -log10 of the probability that a live peer fails these probes. `lossRate`: how many exchanges with live peers fail. */
  phi(lossRate: LossEstimate): number {
    return unansweredPhi(this.unanswered, lossRate) + this.unreachable * unreachablePhi
  }
}
