import type { Subscriber, TeardownLogic } from 'rxjs'
import { stackOf } from '../../../lib/show.js'
import type { Driver } from './driver.js'

/**
 * Notifies an application's subscriber, and reports the errors of its teardown. RxJS throws those at whoever emitted
 * the notification that ended the subscription, which would stop the node and skip the remaining subscribers.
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
