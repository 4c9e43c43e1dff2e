import type { Exchange } from '../anti-entropy/exchange.js'
import { formatAddress, isSameAddress } from '../lib/address.js'
import type { Joining } from '../membership/joining.js'
import type { Seeds } from '../membership/seeds.js'
import type { WireError } from '../protocol/codec.js'
import type { InnerMessage, RefusalMessage, SuspicionReport } from '../protocol/message.js'
import type { Channel, Context } from '../step.js'
import type { FailureDetector } from './failure-detector.js'

const mismatches: readonly WireError['kind'][] = ['refused-key', 'other-key', 'unknown-version', 'not-admitted']

/** Passes exchanges that got no reply to the failure detector and to the seeds: timeouts, refusals and failed connections. */
export class Reachability {
  constructor(
    private readonly context: Context,
    private readonly exchange: Exchange,
    private readonly detector: FailureDetector,
    private readonly seeds: Seeds,
    private readonly joining: Joining,
  ) {}

  /**
   * Ends the exchange if a message is this node's own digest, and returns whether it is. This happens when a seed leads to this node.
   */
  handleEcho(received: InnerMessage): boolean {
    if (received.type !== 'digest') return false
    const { sender, to, exchange } = received
    const { own, report } = this.context
    if (sender.name !== own.name || sender.generation !== own.generation) return false
    if (formatAddress(sender.address) !== formatAddress(own.address)) return false
    const pending = this.exchange.initiator.pending.get(exchange)
    // The probe of a bare address may be for a process that claims this node's name. An attacker's echo must not cancel the reply.
    if (pending?.to !== to || (pending.isProbe && pending.peer === undefined)) return true
    this.exchange.initiator.pending.settle(exchange)
    this.detector.unreachable(pending.peer) // a peer that advertises the address of this node cannot be reached there
    if (!this.seeds.recordSelf(to)) return true
    const message = `the seed ${to} was this node itself: it is asked again, as it may stand for several; if not, leave it out`
    report({ kind: 'self-as-seed', message, address: to })
    return true
  }

  /** Ends an exchange that the other node refused. Returns whether this node had started it. */
  handleRefusal({ exchange, reason }: RefusalMessage, { from }: Channel): boolean {
    const pending = exchange === undefined ? undefined : this.exchange.initiator.pending.settle(exchange)
    // A node that cannot read a digest does not know the number of its exchange.
    const address = exchange === undefined ? from : pending?.to
    if (address !== undefined && reason !== 'name') {
      this.seeds.refused(address, reason === 'cluster', this.context.now.monotonicMs)
    }
    if (pending === undefined) return false
    if (!pending.isGivenUp && !pending.isLate) this.detector.unanswered(pending)
    return true
  }

  /** Counts a message from a seed as a refusal if it shows another key, version or certificate. */
  handleUndecodable({ kind }: WireError, { from }: Channel): void {
    if (mismatches.includes(kind)) this.seeds.refused(from, false, this.context.now.monotonicMs)
  }

  /** No connection to that address could be made. */
  failed(address: string, detail: string): void {
    const waiting = this.exchange.initiator.pending.settleAllTo(address)
    // one failed attempt to connect, however many exchanges waited for it
    for (const name of new Set(waiting.map(({ peer }) => peer))) this.detector.unreachable(name)
    if (waiting.some(({ isGivenUp }) => !isGivenUp)) this.#seedFailed(address, 'unreachable', detail)
  }

  /** This node could not send to that address. That is a local problem, not a failed probe. */
  unsent(address: string, detail: string): void {
    this.exchange.initiator.pending.settleAllTo(address)
    const message = `nothing could be sent to ${address}: ${detail}; raise the limit of the system or of the transport`
    this.context.report({ kind: 'transport', message, address })
  }

  /** When the next pending exchange becomes late or is given up; `Infinity` if none is pending. */
  get nextMs(): number {
    const { pending } = this.exchange.initiator
    const lateMs = pending.nextMs('isLate', this.context.roundTrips.timeoutMs)
    return Math.min(lateMs, pending.nextMs('isGivenUp', this.#giveUpAfterMs))
  }

  /** Counts each exchange with an overdue reply as a failed probe. */
  noticeLate(): void {
    const { now, roundTrips } = this.context
    const late = this.exchange.initiator.pending.mark('isLate', roundTrips.timeoutMs, now.monotonicMs)
    for (const pending of late) this.detector.unanswered(pending)
  }

  /** Gives up the exchanges that have waited for too long. */
  giveUp(): void {
    const giveUpAfterMs = this.#giveUpAfterMs
    for (const { to } of this.exchange.initiator.pending.mark(
      'isGivenUp',
      giveUpAfterMs,
      this.context.now.monotonicMs,
    )) {
      this.#seedFailed(to, 'silent', `no answer within ${Math.round(giveUpAfterMs)} ms`)
    }
  }

  /** Forgets exchanges that are too old for their replies to be round-trip samples. Call it with each heartbeat. */
  forgetOld(): void {
    const { now, roundTrips } = this.context
    this.exchange.initiator.pending.forget(now.monotonicMs - roundTrips.maxMs)
  }

  get #giveUpAfterMs(): number {
    const { settings, roundTrips } = this.context
    return Math.max(settings.exchangeTimeoutMs, roundTrips.timeoutMs)
  }

  #seedFailed(to: string, result: 'unreachable' | 'silent', detail: string): void {
    if (!this.seeds.failed(to, result, this.joining.hasJoined) || !this.joining.isSearching) return
    const message = `the seed ${to} does not answer (${detail}): the node keeps trying it; start it, or correct "seeds"`
    this.context.report({ kind: 'unreachable', message, address: to })
  }
}

/** The node waits this many heartbeats for a digest at its address. In a healthy cluster one arrives every round or two. */
const heartbeatsToReport = 6

/**
 * Notices that no peer reaches this node at the address that it advertises: the option `advertise` has a typo, or the node is behind NAT.
 *
 * Such a node reaches its peers, and they answer. So it refutes each suspicion, and the cluster looks healthy. The signs are that a peer
 * suspects the node, and that no digest has ever arrived that was sent to its address.
 */
export class AdvertisedAddress {
  /** The last address at which a peer reached this node. */
  #reachedAt: string | undefined
  /** The last suspicion of this node that is not reported yet. */
  #suspicion: SuspicionReport | undefined
  /** Heartbeats during which this node received messages. */
  #heartbeats = 0
  #isConnected = false

  constructor(private readonly context: Context) {}

  /** Call it with each message from a peer. */
  heard(message: InnerMessage): void {
    this.#isConnected = true
    this.#compare(message)
    if (message.type === 'digest' && message.to === this.#address) this.#reachedAt = message.to
    if (message.type !== 'rumor') return
    const { name, generation } = this.context.own
    const suspicion = message.suspicions?.find((report) => report.name === name && report.generation === generation)
    this.#suspicion = suspicion ?? this.#suspicion
  }

  /** Call it with each heartbeat. Intervals without any message do not count, because the node may be isolated. */
  heartbeat(): void {
    if (this.#isConnected) this.#heartbeats += 1
    this.#isConnected = false
    if (this.#suspicion === undefined || this.#heartbeats < heartbeatsToReport) return
    const { unansweredBy, unreachableFrom } = this.#suspicion
    this.#suspicion = undefined
    const address = this.#address
    if (this.#reachedAt === address) return
    const peers = [...new Set([...unreachableFrom, ...unansweredBy])].join(', ')
    this.#report(
      `no peer reaches this node at ${address}, the address that it advertises (tried by ${peers}): ` +
        'set the option "advertise" to an address and port to which the peers can connect, or open them in the firewall',
    )
  }

  /**
   * Reports a sender that advertises this node's address. Containers on different machines often have the same internal
   * address.
   */
  #compare({ sender }: InnerMessage): void {
    const { own } = this.context
    if (sender.name === own.name || !isSameAddress(sender.address, own.address)) return
    this.#report(
      `${sender.name} advertises the same address as this node, ${this.#address}: ` +
        'set the option "advertise" of each node to an address at which the others reach it',
    )
  }

  get #address(): string {
    return formatAddress(this.context.own.address)
  }

  #report(message: string): void {
    this.context.report({ kind: 'address-unreachable', message, address: this.#address })
  }
}
