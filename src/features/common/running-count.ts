import { defer, EMPTY, filter, ignoreElements, type Observable, Subject, take } from 'rxjs'

/** Counts the work that a leaving node waits for. It keeps no list of the pieces, because each call of a busy node counts. */
export class RunningCount {
  #count = 0
  #lastTicket = 0
  readonly #ended = new Subject<number>()

  /** Completes as soon as nothing runs. Work that always overlaps prevents that. */
  readonly idle$: Observable<never> = defer(() =>
    this.#count === 0 ? EMPTY : this.#afterEnds$(1, () => this.#count === 0),
  )

  /** Completes when the work has ended that runs at the time of the subscription. Later work does not count. */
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
