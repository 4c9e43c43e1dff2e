import { initialWindowBytes, minWindowBytes } from '../state/tuning.js'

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

  /** An answer with so many bytes took `delayMs`. The window grows only as far as these bytes prove the bandwidth. */
  measured(answerBytes: number, delayMs: number): void {
    const fitting = (bytes: number): number => (bytes * this.targetDelayMs) / Math.max(1, delayMs) + minWindowBytes
    const bytes = this.#bytes
    const proven = Math.max(bytes, fitting(answerBytes))
    this.#bytes = Math.floor(Math.min(proven, fitting(bytes), 2 * bytes, this.maxBytes))
  }
}
