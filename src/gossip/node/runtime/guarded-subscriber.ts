import type { Subscriber, TeardownLogic } from 'rxjs'
import { stackOf } from '../../../lib/show.js'
import type { Driver } from './driver.js'

/**
 * Wraps an application's subscriber so that an error in its teardown is reported as `handler-failed`.
 *
 * When a notification ends a subscription, RxJS runs the teardown inside our call to `next` or `complete`, and rethrows
 * any error from there. Uncaught, it would stop the node and make the other subscribers miss the notification.
 */
export class GuardedSubscriber<T> {
  constructor(
    private readonly subscriber: Subscriber<T>,
    private readonly driver: Pick<Driver, 'report'>,
  ) {}

  get closed(): boolean {
    return this.subscriber.closed
  }

  add(teardown: TeardownLogic): void {
    this.subscriber.add(teardown)
  }

  next(value: T): void {
    try {
      this.subscriber.next(value)
    } catch (cause) {
      this.#report(cause)
    }
  }

  complete(): void {
    try {
      this.subscriber.complete()
    } catch (cause) {
      this.#report(cause)
    }
  }

  #report(cause: unknown): void {
    this.driver.report({ kind: 'handler-failed', message: `a subscriber's teardown failed: ${stackOf(cause)}` })
  }
}
