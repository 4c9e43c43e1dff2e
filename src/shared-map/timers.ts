import type { SchedulerLike, Subscription } from 'rxjs'

/** At most one timer for each name. */
export class Timers<Name> {
  readonly #running = new Map<Name, Subscription>()
  #isClosed = false

  constructor(private readonly scheduler: SchedulerLike) {}

  has(name: Name): boolean {
    return this.#running.has(name)
  }

  /** Does nothing if that timer runs already. */
  start(name: Name, delayMs: number, work: () => void): void {
    if (this.#isClosed || this.has(name)) return
    const run = (): void => {
      this.#running.delete(name)
      work()
    }
    this.#running.set(name, this.scheduler.schedule(run, delayMs))
  }

  cancel(name: Name): void {
    this.#running.get(name)?.unsubscribe()
    this.#running.delete(name)
  }

  /** Cancels all timers, and ignores later ones. */
  close(): void {
    this.#isClosed = true
    for (const name of this.#running.keys()) this.cancel(name)
  }
}
