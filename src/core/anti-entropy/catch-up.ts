import type { Address } from '../lib/address.js'
import type { Context } from '../step.js'
import type { Digest } from './digest.js'
import type { ExchangeInitiator } from './exchange-initiator.js'

/**
 * Catch-up: fetches a large state that does not fit into one message. Each part is followed by a request for the next, without waiting
 * for a round. There is one request at a time, because two would bring the same part.
 */
export class CatchUp {
  /** The number of the exchange that requested the last part; -1 if there was none. */
  #exchange = -1
  /** The last node that had more to send while a request was open. */
  #nextSource: Address | undefined

  constructor(
    private readonly context: Context,
    private readonly initiator: ExchangeInitiator,
    private readonly makeDigest: () => Digest,
  ) {}

  /** Requests the next part. Returns false if the reply to the last request may still arrive. */
  requestNext(from: Address): boolean {
    const { now, roundTrips } = this.context
    if (this.initiator.pending.isOpen(this.#exchange, now.monotonicMs - roundTrips.timeoutMs)) {
      this.#nextSource = from
      return false
    }
    this.#exchange = this.initiator.start(from, this.makeDigest())
    return true
  }

  /** The reply of an exchange left nothing to fetch from its sender. That node may lack state itself, so the next one is asked. */
  exhausted(exchange: number): void {
    const source = this.#nextSource
    if (source === undefined || !this.isCatchUp(exchange)) return
    this.#nextSource = undefined
    this.requestNext(source)
  }

  /** Whether an exchange requested a part. */
  isCatchUp(exchange: number): boolean {
    return exchange === this.#exchange
  }
}
