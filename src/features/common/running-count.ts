import { defer, EMPTY, ignoreElements, type Observable, Subject, take } from 'rxjs'

/** Counts the work that a leaving node waits for. Only the end of the last piece is an event, because each call of a busy node counts. */
export class RunningCount {
  #count = 0
  readonly #emptied = new Subject<void>()

  /** Completes as soon as nothing runs. */
  readonly idle$: Observable<never> = defer(() =>
    this.#count === 0 ? EMPTY : this.#emptied.pipe(take(1), ignoreElements()),
  )

  started(): void {
    this.#count += 1
  }

  ended(): void {
    this.#count -= 1
    if (this.#count === 0 && this.#emptied.observed) this.#emptied.next()
  }
}
