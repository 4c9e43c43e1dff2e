import type { Settings } from '../state/settings.js'
import { minWindowBytes } from '../state/tuning.js'

/** The maximum factor by which a window grows per answer. */
const maxWindowGrowth = 8

/**
 * The receive window: how many bytes of writes a node may send us per pull.
 *
 * The window adapts to queuing delay, so probes don't wait long behind writes. As in FAST TCP (Jin, Wei and Low 2004),
 * we scale it to what arrives within the target delay, then add a constant. The base round trip doesn't count as delay.
 * The constant makes senders that share a slow link or receiver converge on equal windows.
 */
export class Window {
  bytes: number
  /** The shortest round trip so far. Longer ones include time spent queued behind writes. */
  #baseMs = Infinity

  constructor(private readonly settings: Pick<Settings, 'probeTimeoutMs' | 'initialWindowBytes' | 'maxWindowBytes'>) {
    this.bytes = settings.initialWindowBytes
  }

  /**
   * Adjusts the window based on an answer's size and how long it took to arrive. The window only grows as far as the
   * measured bandwidth justifies.
   *
   * @param roundTripMs The round-trip time for a small message to the source.
   */
  measured(answerBytes: number, elapsedMs: number, roundTripMs: number): void {
    const { probeTimeoutMs: targetDelayMs, maxWindowBytes } = this.settings
    this.#baseMs = Math.min(this.#baseMs, roundTripMs, elapsedMs)
    const delayMs = Math.max(1, elapsedMs - this.#baseMs)
    const fitting = (bytes: number): number => (bytes * targetDelayMs) / delayMs + minWindowBytes
    const { bytes } = this
    const proven = Math.max(bytes, fitting(answerBytes))
    this.bytes = Math.floor(Math.min(proven, fitting(bytes), maxWindowGrowth * bytes, maxWindowBytes))
  }
}
