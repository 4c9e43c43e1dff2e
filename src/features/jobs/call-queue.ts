import { Observable, type SchedulerLike } from 'rxjs'

/**
 * How many queued store calls may run at a time. A default `pg` pool has ten connections, and we need to leave some for
 * job attempts, other features and the application.
 */
const maxConcurrentCalls = 4

/**
 * Limits concurrent store calls, so jobs that are due at the same time can't exhaust the connection pool. Holds at most
 * one call per job.
 */
export class CallQueue {
  readonly #waiting = { high: new Set<() => void>(), low: new Set<() => void>() }
  #running = 0

  constructor(private readonly scheduler: SchedulerLike) {}

  /** Queues a call. High-priority calls run first, and calls with the same priority run in order. */
  enqueue$<T>(priority: 'high' | 'low', call$: Observable<T>): Observable<T> {
    return new Observable((subscriber) => {
      const waiting = this.#waiting[priority]
      const start = (): void => {
        waiting.delete(start)
        this.#running += 1
        // Release the slot in a later turn, so the subscriber can enqueue its next call first. If that call has high
        // priority, it then runs ahead of the low-priority calls that were already waiting.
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
