import { initialWindowBytes, minWindowBytes } from '../tuning.js'

/**
 * How many bytes of writes one node may send to this one before it is asked again.
 *
 * The window follows the delay, so that a probe does not wait long behind writes. The rule is that of FAST TCP (Jin, Wei and Low
 * 2004): scale the window to what arrives within the target delay, and add a constant. The constant makes senders that share a slow
 * link or a slow receiver converge on equal windows.
 */
export class Window {
  #bytes: number

  constructor(
    private readonly targetDelayMs: number,
    private readonly maxBytes: number,
  ) {
    this.#bytes = Math.min(initialWindowBytes, maxBytes)
  }

  get bytes(): number {
    return this.#bytes
  }

  /** An answer took `delayMs`. Only one that filled the window shows that the link carries more. */
  measured(delayMs: number, wasFull: boolean): void {
    const fitting = (this.#bytes * this.targetDelayMs) / delayMs + minWindowBytes
    this.#bytes = Math.floor(Math.min(fitting, wasFull ? 2 * this.#bytes : this.#bytes, this.maxBytes))
  }
}
