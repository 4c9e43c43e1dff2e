import { auditTime, filter, finalize, mergeMap, type Observable, type SchedulerLike, Subject } from 'rxjs'
import { takeUpTo } from '../../common/slices.js'

/** Collects items for the next call of the store while earlier calls run, so that the batches grow with the load. */
export class BatchQueue<T> {
  /** In the order of their arrival. Deleting an item withdraws it. */
  readonly waiting = new Set<T>()
  readonly #changed = new Subject<void>()
  #running = 0

  constructor(private readonly maxRunning: number) {}

  add(item: T): void {
    this.waiting.add(item)
    this.#plan()
  }

  /** Runs batches while it has a subscriber. A batch starts in the next tick, so that it includes all items of the current one. */
  work$(maxSize: () => number, run$: (batch: T[]) => Observable<never>, scheduler: SchedulerLike): Observable<never> {
    return this.#changed.pipe(
      auditTime(0, scheduler),
      filter(() => this.#canBegin),
      mergeMap(() => {
        const batch = takeUpTo(maxSize(), this.waiting.values())
        for (const item of batch) this.waiting.delete(item)
        this.#addRunning(1)
        return run$(batch).pipe(finalize(() => this.#addRunning(-1)))
      }),
    )
  }

  get #canBegin(): boolean {
    return this.waiting.size > 0 && this.#running < this.maxRunning
  }

  #addRunning(count: number): void {
    this.#running += count
    this.#plan()
  }

  #plan(): void {
    if (this.#canBegin) this.#changed.next()
  }
}
