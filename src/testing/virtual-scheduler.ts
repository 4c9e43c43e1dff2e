import { type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'
import { LazyDeletionHeap } from '../core/lib/heap.js'

/**
 * A virtual-time scheduler for whole clusters. Work that is due at the same time runs in the order of scheduling.
 *
 * Scheduling costs O(log n) in a binary heap. The virtual scheduler of RxJS sorts its whole queue each time.
 *
 * @example
 * const scheduler = new VirtualScheduler()
 * interval(1000, scheduler).subscribe(console.log)
 * scheduler.advanceBy(3000) // 0 1 2
 */
export class VirtualScheduler implements SchedulerLike {
  readonly #queue = new LazyDeletionHeap<Timer>(sooner, isCurrent)
  #nowMs = 0
  #enqueued = 0

  /** Milliseconds since the scheduler was made. */
  now(): number {
    return this.#nowMs
  }

  schedule<T>(work: (this: SchedulerAction<T>, state?: T) => void, delay = 0, state?: T): Subscription {
    return new VirtualAction(this, work).schedule(state, delay)
  }

  /** Runs everything that is due up to then, and sets the time to it. */
  advanceTo(ms: number): void {
    for (let next = this.#queue.peek(); next !== undefined && next.dueMs <= ms; next = this.#queue.peek()) {
      this.#queue.pop()
      this.#nowMs = Math.max(this.#nowMs, next.dueMs)
      next.action.run(next)
    }
    this.#nowMs = Math.max(this.#nowMs, ms)
  }

  /** Runs everything that is due within that time. */
  advanceBy(ms: number): void {
    this.advanceTo(this.#nowMs + ms)
  }

  /** @internal Queues an action. An earlier timer of the action stays in the queue and is ignored. */
  enqueue(action: VirtualAction<unknown>, delay: number): Timer {
    this.#enqueued += 1
    const timer = { dueMs: this.#nowMs + Math.max(0, delay), order: this.#enqueued, action }
    this.#queue.push(timer)
    return timer
  }
}

/** When an action runs. `order` breaks ties. */
interface Timer {
  readonly dueMs: number
  readonly order: number
  readonly action: VirtualAction<unknown>
}

const sooner = (a: Timer, b: Timer): boolean => a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order)

const isCurrent = (timer: Timer): boolean => timer.action.hasTimer(timer)

/** Scheduled work. It may be rescheduled at any time. */
class VirtualAction<T> extends Subscription implements SchedulerAction<T> {
  #state: T | undefined
  #timer: Timer | undefined

  constructor(
    private readonly scheduler: VirtualScheduler,
    private readonly work: (this: SchedulerAction<T>, state?: T) => void,
  ) {
    super()
  }

  schedule(state?: T, delay = 0): Subscription {
    if (this.closed) return this
    this.#state = state
    this.#timer = this.scheduler.enqueue(this as VirtualAction<unknown>, delay) // as in RxJS, this replaces an earlier timer
    return this
  }

  /** Whether this timer is still the current one. */
  hasTimer(timer: Timer): boolean {
    return !this.closed && this.#timer === timer
  }

  run(timer: Timer): void {
    if (!this.hasTimer(timer)) return
    this.work.call(this, this.#state)
    if (this.#timer === timer) this.unsubscribe()
  }
}
