import { Subject } from 'rxjs'
import type { Received, TransportProblem } from './transport.js'

/**
 * The two output streams of a transport.
 *
 * Problems are emitted in a later turn of the event loop, because some occur inside `send`. A subscriber that sends at each
 * problem would otherwise recurse.
 */
export class TransportStreams {
  readonly #received = new Subject<Received>()
  readonly #problems = new Subject<TransportProblem>()

  /** Hot, no replay, in the order of arrival per connection. */
  readonly received$ = this.#received.asObservable()
  /** Hot, no replay, in the order in which things went wrong. */
  readonly problems$ = this.#problems.asObservable()

  receive(message: Received): void {
    this.#received.next(message)
  }

  report(problem: TransportProblem): void {
    setImmediate(() => this.#problems.next(problem))
  }

  /** Completes both streams after the pending problems. */
  complete(): Promise<void> {
    return new Promise((resolve) =>
      setImmediate(() => {
        this.#received.complete()
        this.#problems.complete()
        resolve()
      }),
    )
  }
}
