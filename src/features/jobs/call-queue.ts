import { Observable, type SchedulerLike } from 'rxjs'

/** A pool of `pg` has ten connections, which also serve the running attempts, the other features and the application. */
const maxConcurrentCalls = 4

/** Keeps jobs that are due together from taking all connections to the database. It holds at most one call for each job. */
export class CallQueue {
  readonly #waiting = { high: new Set<() => void>(), low: new Set<() => void>() }
  #running = 0

  constructor(private readonly scheduler: SchedulerLike) {}

  /** Subscribes to the call after those of a higher priority, and after earlier ones of the same priority. */
  enqueue$<T>(priority: 'high' | 'low', call$: Observable<T>): Observable<T> {
    return new Observable((subscriber) => {
      const waiting = this.#waiting[priority]
      const start = (): void => {
        waiting.delete(start)
        this.#running += 1
        // The next call starts in a later turn, so that the subscriber can first enqueue its next step.
        subscriber.add(() => this.scheduler.schedule(() => this.#release()))
        call$.subscribe(subscriber)
      }
      if (this.#running < maxConcurrentCalls) start()
      else waiting.add(start)
      return () => waiting.delete(start)
    })
  }

  #release(): void {
    const { high, low } = this.#waiting
    const [start] = high.size > 0 ? high : low
    this.#running -= 1
    start?.()
  }
}
