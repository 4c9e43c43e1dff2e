import type { Message } from '../core/messages/message.js'

const recentExchanges = 32

/**
 * The numbers of the exchanges that this run has started.
 *
 * A node with keys numbers them from a random start (`NodeIdentity.firstExchange`). Otherwise a recorded reply to another run would seem
 * to answer this one.
 */
export class OwnExchanges {
  #first = Infinity
  #last = -Infinity

  sent(message: Message): void {
    if (message.type !== 'digest') return
    this.#first = Math.min(this.#first, message.exchange)
    this.#last = Math.max(this.#last, message.exchange)
  }

  /** Whether a message is a reply to another run. */
  isForeignReply(message: Message): boolean {
    return message.type === 'reply' && (message.exchange < this.#first || message.exchange > this.#last)
  }

  /** Only the answer to a recent exchange proves that its sender runs now: over weeks, the numbers of different runs overlap. */
  isRecentAnswer(message: Message): boolean {
    const exchange = message.type === 'reply' || message.type === 'refusal' ? message.exchange : undefined
    return (
      exchange !== undefined &&
      exchange <= this.#last &&
      exchange >= Math.max(this.#first, this.#last - recentExchanges + 1)
    )
  }
}
