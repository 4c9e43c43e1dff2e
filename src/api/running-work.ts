import { map, type Observable, type SchedulerLike, startWith, Subscription, takeWhile, timer } from 'rxjs'
import type { Diagnostic } from '../core/events.js'
import { ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'

/** How often `leave` asks whether the work has ended. Asking costs nothing before then, so busy code needs no events for it. */
const checkIntervalMs = 10

interface Work {
  readonly name: string
  readonly isRunning: (isLeaving: boolean) => boolean
}

/**
 * The work for which `leave` waits.
 *
 * All work must be at rest at the same moment, because one piece may start another: a job that ends may send a message.
 */
export class RunningWork {
  readonly #all = new Set<Work>()

  constructor(
    private readonly scheduler: SchedulerLike,
    private readonly report: (diagnostic: Diagnostic) => void,
  ) {}

  add(name: string, isRunning: Work['isRunning']): Subscription {
    if (typeof name !== 'string' || typeof isRunning !== 'function') {
      throw new ValueError(`delayLeave takes a name and a function, like delayLeave('uploads', () => uploads.size > 0)`)
    }
    const work = { name, isRunning }
    this.#all.add(work)
    return new Subscription(() => this.#all.delete(work))
  }

  /** Completes when no work runs, at once if none does. After `timeoutMs` it reports the work that still runs, and completes, too. */
  wait$(timeoutMs: number, isLeaving: boolean): Observable<unknown> {
    const deadlineMs = this.scheduler.now() + timeoutMs
    return timer(checkIntervalMs, checkIntervalMs, this.scheduler).pipe(
      startWith(0),
      map(() => [...this.#all].filter((work) => this.#isRunning(work, isLeaving)).map(({ name }) => name)),
      takeWhile((names) => {
        if (names.length === 0) return false
        if (this.scheduler.now() < deadlineMs) return true
        const message = `this node stops waiting after ${timeoutMs} ms although work still runs: ${names.join(', ')}; end it when the node drains, or raise "timeoutMs"`
        this.report({ kind: 'leave-timeout', message })
        return false
      }),
    )
  }

  #isRunning(work: Work, isLeaving: boolean): boolean {
    try {
      return work.isRunning(isLeaving)
    } catch (cause) {
      this.#all.delete(work)
      const message = `leave does not wait for ${show(work.name)}, because its function threw: ${messageOf(cause)}`
      this.report({ kind: 'handler-failed', message })
      return false
    }
  }
}
