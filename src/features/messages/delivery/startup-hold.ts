import { type BehaviorSubject, filter, Observable, Subscription } from 'rxjs'

/** Queues incoming messages and calls, in order, while the node's shared maps and presence are loading. */
export class StartupHold {
  readonly #waiting = new Set<() => void>()
  readonly #releases: Subscription

  /** Completes when everything that was queued before the subscription has been released. */
  readonly turn$ = new Observable<never>((subscriber) => this.whenOver(() => subscriber.complete()))

  constructor(private readonly loadingCount: BehaviorSubject<number>) {
    this.#releases = loadingCount.pipe(filter((count) => count === 0)).subscribe(() => this.#release())
  }

  get isActive(): boolean {
    return this.loadingCount.value > 0 || this.#waiting.size > 0
  }

  whenOver(resume: () => void): Subscription {
    if (this.isActive) this.#waiting.add(resume)
    else resume()
    return new Subscription(() => this.#waiting.delete(resume))
  }

  /** Discards whatever is still queued. */
  close(): void {
    this.#releases.unsubscribe()
    this.#waiting.clear()
  }

  #release(): void {
    for (const resume of this.#waiting) {
      this.#waiting.delete(resume)
      resume()
    }
  }
}
