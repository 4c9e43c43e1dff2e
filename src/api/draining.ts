import {
  EMPTY,
  map,
  type Observable,
  type SchedulerLike,
  startWith,
  Subscription,
  switchMap,
  takeUntil,
  takeWhile,
  timer,
} from 'rxjs'
import type { Diagnostic } from '../core/events.js'
import { ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Running } from './running.js'
import type { StatusStream } from './status.js'
import type { DrainOptions } from './types.js'

/** How often `leave` asks whether the work has ended. Asking costs nothing before then, so busy code needs no events for it. */
const checkIntervalMs = 10

export const isTimeout = (timeoutMs: unknown): boolean => typeof timeoutMs === 'number' && timeoutMs >= 0

export const invalidTimeout = (timeoutMs: unknown): ValueError =>
  new ValueError(`"timeoutMs" must be 0 or more milliseconds, not ${show(timeoutMs)}`)

interface DrainingNode {
  readonly running: Running | undefined
  readonly isStopping: boolean
}

interface Work {
  readonly name: string
  readonly isRunning: (isLeaving: boolean) => boolean
}

/**
 * Drains a node, and waits for its running work.
 *
 * All work must be at rest at the same moment, because one piece may start another: a job that ends may send a message.
 */
export class Draining {
  readonly #all = new Set<Work>()
  #hasBegun = false
  #noticed: Promise<void> | undefined

  constructor(
    private readonly node: DrainingNode,
    private readonly status: StatusStream,
    private readonly scheduler: SchedulerLike,
    private readonly report: (diagnostic: Diagnostic) => void,
  ) {}

  /** True from the first call of `drain` or `leave` on. The status follows when the node has handled its earlier inputs. */
  get hasBegun(): boolean {
    return this.#hasBegun
  }

  addWork(name: string, isRunning: Work['isRunning']): Subscription {
    if (typeof name !== 'string' || typeof isRunning !== 'function') {
      throw new ValueError(`delayLeave takes a name and a function, like delayLeave('uploads', () => uploads.size > 0)`)
    }
    const work = { name, isRunning }
    this.#all.add(work)
    return new Subscription(() => this.#all.delete(work))
  }

  async drain({ timeoutMs }: DrainOptions = {}): Promise<void> {
    if (timeoutMs !== undefined && !isTimeout(timeoutMs)) throw invalidTimeout(timeoutMs)
    this.#begin()
    await (this.#noticed ??= this.#untilNoticed())
    if (timeoutMs !== undefined) await this.#wait$(timeoutMs, false).forEach(() => undefined)
  }

  /** Drains. Completes when the node may say goodbye, or has stopped. */
  beforeGoodbye$(timeoutMs: number): Observable<unknown> {
    this.#begin()
    // The subscribers of the status may begin a handover, so the wait begins after them.
    return this.status.draining$.pipe(
      switchMap(() => this.#wait$(timeoutMs, true)),
      takeUntil(this.status.stopped$),
    )
  }

  #begin(): void {
    const { running, isStopping } = this.node
    if (this.#hasBegun || isStopping) return
    this.#hasBegun = true
    if (running === undefined) this.status.reach({ kind: 'draining' })
    else running.command({ kind: 'drain' })
  }

  /** No peer confirms a rumor. It usually reaches all of them within the timeout of one reply. */
  #untilNoticed(): Promise<void> {
    const node = this.node.running?.node
    const hasPeers = node !== undefined && !node.isObserver && node.peers.live.size > 0
    const noticed$ = hasPeers ? timer(node.replyTimeoutMs, this.scheduler) : EMPTY
    return noticed$.pipe(takeUntil(this.status.stopped$)).forEach(() => undefined)
  }

  /** Completes when no work runs, at once if none does. After `timeoutMs` it reports the work that still runs, and completes, too. */
  #wait$(timeoutMs: number, isLeaving: boolean): Observable<unknown> {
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
      takeUntil(this.status.stopped$),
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
