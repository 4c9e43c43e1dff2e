import type { Environment } from '../environment.js'
import { forwardPauses, pushPauseMs, renewalBurstMs, renewalPauseMs, renewalReserveMs } from '../tuning.js'

/** A push has this node's own writes, and those that it forwards down the broadcast trees. */
type PushPart = 'own' | 'forwarded'

/**
 * Decides when the next push may leave. A message costs far more than an entry in it, so a busy node collects writes: any write for a few
 * milliseconds, and renewals for longer. The results are in awake time.
 */
export class PushPace {
  /** Whether the last push has used up the budget of messages, so that renewals wait. */
  isBusy = false
  #lastPushMs = -Infinity
  /** The budget is a token bucket, which has a token again at this time. */
  #refilledMs = -Infinity
  readonly #pauseEndsMs: Record<PushPart, number> = { own: -Infinity, forwarded: -Infinity }

  constructor(private readonly environment: Pick<Environment, 'now' | 'settings'>) {}

  /**
   * @param neededByMs When the peers need the first of the waiting writes: see `neededByMs`.
   * @param maxWaitMs How long a renewal may wait on this node.
   */
  dueMs(part: PushPart, neededByMs: number, maxWaitMs: number): number {
    const { now } = this.environment
    const latestMs = now.awakeMs + (neededByMs - now.monotonicMs) - renewalReserveMs
    const collectedMs = Math.min(this.#refilledMs, this.#lastPushMs + maxWaitMs, latestMs)
    return Math.max(this.#pauseEndsMs[part], collectedMs)
  }

  /** Records a push: how many messages it had in all, and how many of them had each part. */
  pushed(messages: Record<PushPart | 'all', number>): void {
    const { awakeMs } = this.environment.now
    const { rumorDelayMs } = this.environment.settings
    this.#pauseEndsMs.own = awakeMs + Math.min(rumorDelayMs, messages.own * pushPauseMs)
    if (messages.forwarded > 0) this.#pauseEndsMs.forwarded = awakeMs + forwardPauses * rumorDelayMs
    // A push that could not wait leaves no debt beyond its own cost.
    const savedMs = Math.max(0, Math.min(renewalBurstMs, awakeMs - this.#refilledMs))
    this.#refilledMs = awakeMs - savedMs + messages.all * renewalPauseMs
    this.#lastPushMs = awakeMs
    this.isBusy = this.#refilledMs > awakeMs
  }
}
