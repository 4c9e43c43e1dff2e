import type { Address } from '../../../../lib/pure/address.js'
import type { Environment } from '../environment.js'
import type { Failure } from '../events.js'
import type { Delta, Status, SuspicionReport } from '../messages/message.js'
import { Liveness } from './liveness.js'
import { Sent } from './sent.js'

/** One generation of a peer, and its status. `Replica` adds its values. All times are on the monotonic clock. */
export class PeerRecord {
  readonly name: string
  readonly generation: number
  readonly liveness: Readonly<Liveness>
  readonly sent: Readonly<Sent>
  address: Address
  status: Status = 'alive'
  statusSinceMs: number
  /** When the status or a value last changed. */
  changedMs: number
  /** Whether the application knows the peer. One that was introduced as failed, or had left before this node started, is hidden. */
  announced = false
  /** Until when the peer is expected to gossip peers that this node has forgotten. */
  outdatedUntilMs = -Infinity

  /** @param lastFailure It outlasts a recovery and a restart. */
  constructor(
    first: Delta,
    protected readonly environment: Pick<Environment, 'settings' | 'sizes' | 'now'>,
    public lastFailure: Failure | undefined,
  ) {
    this.name = first.name
    this.generation = first.generation
    this.liveness = new Liveness(first.heartbeat, environment)
    this.sent = new Sent(environment.settings)
    this.address = first.address
    this.statusSinceMs = environment.now.monotonicMs
    this.changedMs = environment.now.monotonicMs
  }

  get heartbeat(): number {
    return this.liveness.heartbeat
  }

  /** The suspicion as a message carries it; `undefined` if there is none. */
  get suspicionReport(): SuspicionReport | undefined {
    if (this.liveness.suspicion === undefined) return undefined
    const { heartbeat, unansweredBy, unreachableFrom } = this.liveness.suspicion
    return { name: this.name, generation: this.generation, heartbeat, unansweredBy, unreachableFrom }
  }

  /** Only for `PeerTable.setStatus`, which also moves the peer to its new group. */
  statusChanged(status: Status, sinceMs: number): void {
    this.status = status
    this.statusSinceMs = sinceMs
    this.changedMs = this.environment.now.monotonicMs
  }

  /** Another node says since when the peer is gone. The greatest age counts, or each new node would start a new grace time. */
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
