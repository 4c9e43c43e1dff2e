import { asyncScheduler, BehaviorSubject, type SchedulerLike, Subscription } from 'rxjs'
import { type ClusterFeedMessage, keepAliveMs } from '../../feed/message.js'
import { applyMessage, emptyState, type FeedState, withoutExpired } from './feed-state.js'

/** Turns the messages of a feed into the states that a page shows. Values expire by its own clock, so also without a connection. */
export class FeedReader {
  readonly #shown = new BehaviorSubject(emptyState)
  readonly state$ = this.#shown.asObservable()
  /** The state after a message that the next one continues. The page never shows it. */
  #unfinished: FeedState | undefined
  #expiryTimer = Subscription.EMPTY

  constructor(private readonly scheduler: SchedulerLike = asyncScheduler) {}

  receive(message: ClusterFeedMessage): void {
    const unfinished = message.kind === 'all' ? undefined : this.#unfinished
    const state = applyMessage(this.#shown.value, message, this.scheduler.now(), unfinished)
    this.#unfinished = message.hasMore === true ? state : undefined
    if (this.#unfinished === undefined) this.#show(state)
  }

  close(): void {
    this.#expiryTimer.unsubscribe()
    this.#shown.complete()
  }

  #show(received: FeedState): void {
    const nowMs = this.scheduler.now()
    const state = withoutExpired(received, nowMs)
    this.#expiryTimer.unsubscribe()
    if (state.nextExpiryAt !== Infinity) {
      // A timer stands still while a laptop sleeps, and overflows after 25 days.
      const delayMs = Math.min(state.nextExpiryAt - nowMs, keepAliveMs)
      this.#expiryTimer = this.scheduler.schedule(() => this.#show(state), delayMs)
    }
    this.#shown.next(state)
  }
}
