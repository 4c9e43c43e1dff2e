import {
  EMPTY,
  map,
  type Observable,
  type SchedulerLike,
  startWith,
  Subscription,
  takeUntil,
  takeWhile,
  timer,
} from 'rxjs'
import { ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Driver } from './driver.js'

/** How often `leave` asks whether the work has ended. Asking costs nothing before then, so busy code needs no events for it. */
const checkIntervalMs = 10

export const isTimeout = (timeoutMs: unknown): boolean => typeof timeoutMs === 'number' && timeoutMs >= 0

export const invalidTimeout = (timeoutMs: unknown): ValueError =>
  new ValueError(`"timeoutMs" must be 0 or more milliseconds, not ${show(timeoutMs)}`)

interface Work {
  readonly name: string
  readonly isRunning: (isLeaving: boolean) => boolean
}

/**
 * Waits for the peers and the running work of a node that drains.
 *
 * All work must be at rest at the same moment, because one piece may start another: a job that ends may send a message.
 */
export class Draining {
  readonly #all = new Set<Work>()
  #noticed: Promise<void> | undefined

  constructor(
    private readonly driver: Driver,
    private readonly stopped$: Observable<unknown>,
    private readonly scheduler: SchedulerLike,
  ) {}

  addWork(name: string, isRunning: Work['isRunning']): Subscription {
    if (typeof name !== 'string' || typeof isRunning !== 'function') {
      throw new ValueError(`delayLeave takes a name and a function, like delayLeave('uploads', () => uploads.size > 0)`)
    }
    const work = { name, isRunning }
    this.#all.add(work)
    return new Subscription(() => this.#all.delete(work))
  }

  /** Resolves when the peers know that the node drains. No peer confirms a rumor, but it usually reaches all within one reply timeout. */
  untilNoticed(): Promise<void> {
    const { node } = this.driver
    const hasPeers = node !== undefined && !node.isObserver && node.peers.live.size > 0
    const noticed$ = hasPeers ? timer(node.replyTimeoutMs, this.scheduler) : EMPTY
    return (this.#noticed ??= noticed$.pipe(takeUntil(this.stopped$)).forEach(() => undefined))
  }

  /** Completes when no work runs, at once if none does. After `timeoutMs` it reports the work that still runs, and completes, too. */
  untilAtRest$(timeoutMs: number, isLeaving: boolean): Observable<unknown> {
    const deadlineMs = this.scheduler.now() + timeoutMs
    return timer(checkIntervalMs, checkIntervalMs, this.scheduler).pipe(
      startWith(0),
      map(() => [...this.#all].filter((work) => this.#isRunning(work, isLeaving)).map(({ name }) => name)),
      takeWhile((names) => {
        if (names.length === 0) return false
        if (this.scheduler.now() < deadlineMs) return true
        const message = `this node stops waiting after ${timeoutMs} ms although work still runs: ${names.join(', ')}; end it when the node drains, or raise "timeoutMs"`
        this.driver.report({ kind: 'leave-timeout', message })
        return false
      }),
      takeUntil(this.stopped$),
    )
  }

  #isRunning(work: Work, isLeaving: boolean): boolean {
    try {
      return work.isRunning(isLeaving)
    } catch (cause) {
      this.#all.delete(work)
      const message = `leave does not wait for ${show(work.name)}, because its function threw: ${messageOf(cause)}`
      this.driver.report({ kind: 'handler-failed', message })
      return false
    }
  }
}
