import { formatAddress } from '../lib/address.js'
import type { InnerMessage, RefusalMessage } from '../protocol/message.js'
import type { Exchange } from '../anti-entropy/exchange.js'
import type { Context } from '../step.js'
import type { FailureDetector } from './failure-detector.js'
import type { Seeds } from '../membership/seeds.js'

/** Passes exchanges that got no reply to the failure detector and to the seeds: timeouts, refusals and failed connections. */
export class Reachability {
  constructor(
    private readonly context: Context,
    private readonly exchange: Exchange,
    private readonly detector: FailureDetector,
    private readonly seeds: Seeds,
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
  handleRefusal({ exchange }: RefusalMessage): boolean {
    const pending = exchange === undefined ? undefined : this.exchange.initiator.pending.settle(exchange)
    if (pending === undefined) return false
    if (pending.isGivenUp) return true
    if (!pending.isLate) this.detector.unanswered(pending)
    this.seeds.failed(pending.to)
    return true
  }

  /** No connection to that address could be made. */
  failed(address: string, detail: string): void {
    const waiting = this.exchange.initiator.pending.settleAllTo(address)
    // one failed attempt to connect, however many exchanges waited for it
    for (const name of new Set(waiting.map(({ peer }) => peer))) this.detector.unreachable(name)
    if (waiting.some(({ isGivenUp }) => !isGivenUp)) this.#seedFailed(address, detail)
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
      this.#seedFailed(to, `no answer within ${Math.round(giveUpAfterMs)} ms`)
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

  #seedFailed(to: string, detail: string): void {
    if (!this.seeds.failed(to)) return
    const message = `the seed ${to} does not answer (${detail}): the node keeps trying it; start it, or correct "seeds"`
    this.context.report({ kind: 'unreachable', message, address: to })
  }
}
