import { initialWindowBytes, maxWindowBytes, maxWindowGrowth, minWindowBytes } from '../state/tuning.js'

/**
 * How many bytes of writes one node may send to this one before it is asked again.
 *
 * The window follows the delay, so that a probe does not wait long behind writes. The rule is that of FAST TCP (Jin, Wei and Low
 * 2004): scale the window to what arrives within the target delay, and add a constant. The round trip itself does not count as delay.
 * The constant makes senders that share a slow link or a slow receiver converge on equal windows.
 */
export class Window {
  #bytes = initialWindowBytes
  /** The shortest round trip so far. Later ones include the wait behind the writes of this window. */
  #baseMs = Infinity

  constructor(private readonly targetDelayMs: number) {}

  get bytes(): number {
    return this.#bytes
  }

  /**
   * An answer with so many bytes took `elapsedMs`. The window grows only as far as these bytes prove the bandwidth.
   *
   * @param roundTripMs How long a small message to that node and its reply take.
   */
  measured(answerBytes: number, elapsedMs: number, roundTripMs: number): void {
    this.#baseMs = Math.min(this.#baseMs, roundTripMs, elapsedMs)
    const delayMs = Math.max(1, elapsedMs - this.#baseMs)
    const fitting = (bytes: number): number => (bytes * this.targetDelayMs) / delayMs + minWindowBytes
    const bytes = this.#bytes
    const proven = Math.max(bytes, fitting(answerBytes))
    this.#bytes = Math.floor(Math.min(proven, fitting(bytes), maxWindowGrowth * bytes, maxWindowBytes))
  }
}
