import type { Address } from '../../../../lib/pure/address.js'
import type { Environment } from '../environment.js'
import type { Failure } from '../events.js'
import type { Delta, Status, SuspicionReport } from '../messages/message.js'
import { Liveness } from './liveness.js'
import { SendState } from './sent.js'

/** One generation of a peer, and its status. `Replica` adds its values. All times are on the monotonic clock. */
export class PeerRecord {
  readonly name: string
  readonly generation: number
  readonly liveness: Readonly<Liveness>
  readonly sent: Readonly<SendState>
  address: Address
  status: Status = 'alive'
  statusSinceMs: number
  /** When the status or a value last changed. */
  changedMs: number
  /**
   * Whether the application can see the peer. It's hidden if it was introduced as failed, or left before we started.
   */
  announced = false
  /** Until this time, we expect the peer to gossip about peers we've forgotten. */
  outdatedUntilMs = -Infinity

  /** @param lastFailure The peer's most recent failure, kept across recoveries and restarts. */
  constructor(
    first: Delta,
    protected readonly environment: Pick<Environment, 'settings' | 'sizes' | 'now'>,
    public lastFailure: Failure | undefined,
  ) {
    this.name = first.name
    this.generation = first.generation
    this.liveness = new Liveness(first.heartbeat, environment)
    this.sent = new SendState(environment.settings)
    this.address = first.address
    this.statusSinceMs = environment.now.monotonicMs
    this.changedMs = environment.now.monotonicMs
  }

  get heartbeat(): number {
    return this.liveness.heartbeat
  }

  /** The suspicion in message form, or `undefined` if there is none. */
  get suspicionReport(): SuspicionReport | undefined {
    if (this.liveness.suspicion === undefined) return undefined
    const { heartbeat, unansweredBy, unreachableFrom } = this.liveness.suspicion
    return { name: this.name, generation: this.generation, heartbeat, unansweredBy, unreachableFrom }
  }

  /**
   * Records a status change. Only `PeerTable.setStatus` should call this, because it also moves the peer to its new
   * group.
   */
  statusChanged(status: Status, sinceMs: number): void {
    this.status = status
    this.statusSinceMs = sinceMs
    this.changedMs = this.environment.now.monotonicMs
  }

  /**
   * Merges another node's report of when the peer failed or left. Among reports with the same heartbeat, the earliest
   * time wins. We forget the peer a grace period after that time, so accepting later times would let each new node
   * restart the countdown.
   */
  reportedGone(sinceMs: number, hasNewerHeartbeat = false): void {
    this.statusSinceMs = hasNewerHeartbeat ? sinceMs : Math.min(this.statusSinceMs, sinceMs)
  }

  announce(): void {
    this.announced = true
  }

  moved(address: Address): void {
    this.address = address
  }

  failed(failure: Failure): void {
    this.lastFailure = failure
  }

  gossipedForgottenPeer(forMs: number): void {
    this.outdatedUntilMs = Math.max(this.outdatedUntilMs, this.environment.now.monotonicMs + forMs)
  }
}
