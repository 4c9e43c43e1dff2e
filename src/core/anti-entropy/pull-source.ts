import { Window } from '../flow-control/window.js'
import type { Delta, Sender } from '../protocol/message.js'
import type { Channel, Context } from '../step.js'
import { initialWindowBytes, minPullTimeoutMs, minWindowBytes, promptPulls, pullRoundTrips } from '../tuning.js'

/** The pulls to one node since its last answer. */
interface Unanswered {
  /** The number of the first one, and when it was sent. */
  readonly first: number
  readonly sentMs: number
  count: number
  /** The sum of their timeouts. */
  waitedMs: number
}

/** A node from which this node pulls: how much to ask of it at a time, and when to ask again. */
export class PullSource {
  /** The connection that the node has opened. It needs no new one, and works behind a firewall. */
  channel: Channel | undefined
  /** When the answer to the last pull is overdue. */
  dueMs = -Infinity
  readonly #window: Window
  #roundTripMs: number
  #unanswered: Unanswered | undefined
  #wasWindowFull = false

  constructor(
    private readonly context: Context,
    public sender: Sender,
  ) {
    const { settings, roundTrips } = context
    this.#window = new Window(settings.probeTimeoutMs, settings.maxMessageBytes)
    this.#roundTripMs = roundTrips.medianMs
  }

  /** Whether the node has left pulls unanswered for as long as an exchange may take. */
  get isSilent(): boolean {
    const { count = 0, waitedMs = 0 } = this.#unanswered ?? {}
    const { settings, roundTrips } = this.context
    return count > 1 && waitedMs >= Math.max(settings.exchangeTimeoutMs, roundTrips.timeoutMs)
  }

  /** How many pulls in a row are overdue. */
  misses(nowMs: number): number {
    return (this.#unanswered?.count ?? 0) - Number(nowMs < this.dueMs)
  }

  /** Whether a pull was sent after the last answer. */
  isAwaited(pull: number): boolean {
    return pull >= (this.#unanswered?.first ?? Infinity)
  }

  /**
   * Notes a pull, and returns its window. Each repetition has a smaller one, because the first answer may only be slow. So it can
   * follow soon.
   */
  asked(pull: number): number {
    const { now, settings, roundTrips } = this.context
    const unanswered = (this.#unanswered ??= { first: pull, sentMs: now.monotonicMs, count: 0, waitedMs: 0 })
    unanswered.count += 1
    const roundTripsToWait = this.#wasWindowFull ? pullRoundTrips.afterFullWindow : pullRoundTrips.usual
    const usualMs = Math.min(minPullTimeoutMs + roundTripsToWait * this.#roundTripMs, settings.exchangeTimeoutMs)
    const backoffMs = Math.min(usualMs * 2 ** (unanswered.count - promptPulls), 2 * roundTrips.timeoutMs)
    const timeoutMs = Math.max(usualMs, backoffMs)
    unanswered.waitedMs += timeoutMs
    this.dueMs = now.monotonicMs + timeoutMs
    const { bytes } = this.#window
    if (unanswered.count === 1) return bytes
    return Math.max(minWindowBytes, Math.floor(Math.min(bytes, initialWindowBytes) / 2 ** (unanswered.count - 1)))
  }

  /** How many times to send a pull. Getting full windows twice would halve the throughput. */
  get copies(): number {
    const { now, recentLoss } = this.context
    return recentLoss.hasLost(now.monotonicMs) && !this.#wasWindowFull ? 2 : 1
  }

  /** An awaited pull was answered with these deltas. */
  answered(pull: number, deltas: readonly Delta[]): void {
    const isCut = deltas.some(({ toVersion, senderMaxVersion }) => toVersion < senderMaxVersion)
    const { now, roundTrips, recentLoss } = this.context
    const { first, sentMs } = this.#unanswered as Unanswered
    this.#unanswered = undefined
    this.dueMs = -Infinity
    this.#wasWindowFull = isCut && pull === first
    if (pull !== first) return recentLoss.lost(now.monotonicMs)
    this.#roundTripMs = now.monotonicMs - sentMs
    if (this.#roundTripMs > roundTrips.timeoutMs) recentLoss.delayed(now.monotonicMs)
    this.#window.measured(isCut ? this.#window.bytes : entryBytesOf(deltas), this.#roundTripMs)
  }
}

const entryBytesOf = (deltas: readonly Delta[]): number =>
  deltas.flatMap(({ entries }) => entries).reduce((sum, { bytes }) => sum + bytes, 0)
