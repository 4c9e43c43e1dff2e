/** Counter values for each millisecond. */
const perMs = 1024

/** The latest time that fits into a counter: the year 2248. */
const latestMs = Number.MAX_SAFE_INTEGER / perMs - 1

/**
 * Numbers the messages of one run. AES-GCM must never encrypt two messages with the same secret and the same nonce, so a number
 * never repeats.
 *
 * The numbers follow the wall clock. A process that is restored from a snapshot of its memory therefore continues with numbers
 * that it has not used. When the clock steps back, counting continues.
 */
export class MessageCounter {
  #last = 0

  next(wallMs: number): number {
    this.#last = Math.max(this.#last + 1, counterAt(wallMs))
    return this.#last
  }
}

/** The least number of a message that is sent at that time. */
export const counterAt = (wallMs: number): number => Math.floor(Math.max(0, Math.min(wallMs, latestMs))) * perMs

/** When the message with that number was sent. */
export const wallMsOf = (counter: number): number => Math.floor(counter / perMs)
