import { type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'
import { LazyDeletionHeap } from '../core/lib/lazy-deletion-heap.js'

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
  readonly #queue = new LazyDeletionHeap<Appointment>(sooner, isAwaited)
  #nowMs = 0
  #appointed = 0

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
  appoint(action: VirtualAction<unknown>, delay: number): Appointment {
    this.#appointed += 1
    const appointment = { dueMs: this.#nowMs + Math.max(0, delay), order: this.#appointed, action }
    this.#queue.push(appointment)
    return appointment
  }
}

/** When an action runs. `order` breaks ties. */
interface Appointment {
  readonly dueMs: number
  readonly order: number
  readonly action: VirtualAction<unknown>
}

const sooner = (a: Appointment, b: Appointment): boolean =>
  a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order)

const isAwaited = (appointment: Appointment): boolean => appointment.action.awaits(appointment)

/** Scheduled work. It may be rescheduled at any time. */
class VirtualAction<T> extends Subscription implements SchedulerAction<T> {
  #state: T | undefined
  #appointment: Appointment | undefined

  constructor(
    private readonly scheduler: VirtualScheduler,
    private readonly work: (this: SchedulerAction<T>, state?: T) => void,
  ) {
    super()
  }

  schedule(state?: T, delay = 0): Subscription {
    if (this.closed) return this
    this.#state = state
    this.#appointment = this.scheduler.appoint(this as VirtualAction<unknown>, delay) // as in RxJS, this replaces an earlier timer
    return this
  }

  /** Whether this timer is still the current one. */
  awaits(appointment: Appointment): boolean {
    return !this.closed && this.#appointment === appointment
  }

  run(appointment: Appointment): void {
    if (!this.awaits(appointment)) return
    this.work.call(this, this.#state)
    if (this.#appointment === appointment) this.unsubscribe()
  }
}
