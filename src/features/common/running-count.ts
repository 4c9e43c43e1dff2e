import { defer, EMPTY, filter, ignoreElements, type Observable, Subject, take } from 'rxjs'

/** Counts the running tasks that a leaving node must wait for. This is a hot path, so it doesn't keep a list. */
export class RunningCount {
  #count = 0
  #lastTicket = 0
  readonly #ended = new Subject<number>()

  /** Completes as soon as nothing is running. If tasks keep overlapping, that may never happen. */
  readonly idle$: Observable<never> = defer(() =>
    this.#count === 0 ? EMPTY : this.#afterEnds$(1, () => this.#count === 0),
  )

  /** Completes once the tasks that were running at subscription time have finished. Ignores later tasks. */
  readonly currentEnded$: Observable<never> = defer(() => {
    const lastTicket = this.#lastTicket
    return this.#afterEnds$(this.#count, (ticket) => ticket <= lastTicket)
  })

  /** Returns the ticket to pass to `ended`. */
  started(): number {
    this.#count += 1
    this.#lastTicket += 1
    return this.#lastTicket
  }

  ended(ticket: number): void {
    this.#count -= 1
    if (this.#ended.observed) this.#ended.next(ticket)
  }

  #afterEnds$(count: number, counts: (ticket: number) => boolean): Observable<never> {
    return this.#ended.pipe(filter(counts), take(count), ignoreElements())
  }
}
