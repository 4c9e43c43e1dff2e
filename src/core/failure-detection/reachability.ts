import { formatAddress } from '../lib/address.js'
import type { InnerMessage, RefusalMessage } from '../messages/message.js'
import type { Exchange } from '../anti-entropy/exchange.js'
import type { Context } from '../step.js'
import type { FailureDetector } from './failure-detector.js'
import type { Seeds } from '../membership/seeds.js'

/** What follows from an address at which somebody, nobody or this node itself was reached. */
export class Reachability {
  constructor(
    private readonly context: Context,
    private readonly exchange: Exchange,
    private readonly detector: FailureDetector,
    private readonly seeds: Seeds,
  ) {}

  /**
   * Whether a message is this node's own digest: one of the seeds is this node, or stands for it among others. It does not count as
   * hearing from a peer.
   */
  handleEcho(said: InnerMessage): boolean {
    if (said.type !== 'digest') return false
    const { sender, to, exchange } = said
    const { own, report } = this.context
    if (sender.name !== own.name || sender.generation !== own.generation) return false
    if (formatAddress(sender.address) !== formatAddress(own.address)) return false
    const pending = this.exchange.initiator.pending.settle(exchange)
    if (pending?.to !== to) return true
    this.detector.unreachable(pending.peer) // a peer that advertises the address of this node cannot be reached there
    if (!this.seeds.recordSelf(to)) return true
    const message = `the seed ${to} was this node itself: it is asked again, as it may stand for several; if not, leave it out`
    report({ kind: 'self-as-seed', message, address: to })
    return true
  }

  /** A node refused a question: the peer that this node looked for is not there. Returns whether this node had asked it. */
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
    const waiting = this.exchange.initiator.pending.settleAllTo(address).filter(({ isGivenUp }) => !isGivenUp)
    if (waiting.length === 0) return
    // one failed attempt to connect, however many exchanges waited for it
    for (const name of new Set(waiting.map(({ peer }) => peer))) this.detector.unreachable(name)
    this.#seedFailed(address, detail)
  }

  /** This node could not send to that address: nobody there is to be blamed for not answering. */
  unsent(address: string, detail: string): void {
    this.exchange.initiator.pending.settleAllTo(address)
    const message = `nothing could be sent to ${address}: ${detail}; raise the limit of the system or of the transport`
    this.context.report({ kind: 'transport', message, address })
  }

  /** When the next question will be late or given up, as far as nobody answers; `Infinity` where nobody is waited for. */
  get nextMs(): number {
    const { pending } = this.exchange.initiator
    const lateMs = pending.nextMs('isLate', this.context.roundTrips.timeoutMs)
    return Math.min(lateMs, pending.nextMs('isGivenUp', this.#patienceMs))
  }

  /** Who has not answered by now is late, and that counts against it. */
  noticeLate(): void {
    const { now, roundTrips } = this.context
    const late = this.exchange.initiator.pending.mark('isLate', roundTrips.timeoutMs, now.monotonicMs)
    for (const pending of late) this.detector.unanswered(pending)
  }

  /** Gives up the exchanges that have waited for too long. */
  giveUp(): void {
    const patienceMs = this.#patienceMs
    for (const { to } of this.exchange.initiator.pending.mark('isGivenUp', patienceMs, this.context.now.monotonicMs)) {
      this.#seedFailed(to, `no answer within ${Math.round(patienceMs)} ms`)
    }
  }

  /** To be called now and then: an answer to what was asked so long ago tells nothing any more. */
  forgetOld(): void {
    const { now, roundTrips } = this.context
    this.exchange.initiator.pending.forget(now.monotonicMs - roundTrips.mostMs)
  }

  get #patienceMs(): number {
    const { settings, roundTrips } = this.context
    return Math.max(settings.exchangeTimeoutMs, roundTrips.timeoutMs)
  }

  #seedFailed(to: string, detail: string): void {
    if (!this.seeds.failed(to)) return
    const message = `the seed ${to} does not answer (${detail}): it is tried again for ever, ever more rarely; start it, or correct "seeds"`
    this.context.report({ kind: 'unreachable', message, address: to })
  }
}
