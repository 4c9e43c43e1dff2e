import { EMPTY, type Observable, startWith, Subject, switchMap, take, timer } from 'rxjs'
import type { Instant } from '../../lib/pure/clock.js'
import { LazyDeletionHeap } from '../../lib/pure/heap.js'
import type { Namespace } from '../../gossip/index.js'
import { msBetween } from '../common/pause-detector.js'

interface Alarm {
  readonly id: string
  /** In Unix ms. */
  readonly dueMs: number
}

/** How often to recheck the wall clock during a long wait, in case the machine was suspended or a date has moved. */
const maxWaitMs = 10_000
/** How long before a deadline we start watching for stalls. */
export const watchMs = 1000
/** How often the timer fires during that time, and how late it must be to reveal a stall. */
export const watchIntervalMs = 250

/** A priority queue of wall-clock deadlines, at most one per ID, all served by a single timer. */
export class Alarms {
  readonly #byId = new Map<string, Alarm>()
  readonly #heap = new LazyDeletionHeap<Alarm>(
    (a, b) => (a.dueMs === b.dueMs ? a.id < b.id : a.dueMs < b.dueMs),
    (alarm) => this.#byId.get(alarm.id) === alarm,
  )
  readonly #becameEarlier = new Subject<void>()
  /** When the latest timer was set, and for how long. */
  #timer: { readonly setAt: Instant; readonly waitMs: number } | undefined

  constructor(private readonly context: Pick<Namespace, 'clock' | 'scheduler'>) {}

  /** Sets or replaces an alarm. Pass `Infinity` to remove it. */
  set(id: string, dueMs: number): void {
    if (dueMs === (this.#byId.get(id)?.dueMs ?? Infinity)) return
    this.#byId.delete(id)
    if (dueMs === Infinity) return
    const alarm = { id, dueMs }
    this.#byId.set(id, alarm)
    this.#heap.push(alarm)
    if (this.#heap.firstCurrent() === alarm) this.#becameEarlier.next()
  }

  /** Removes the most overdue alarm as of the given time, if any, and returns its ID. */
  takeDue(wallMs: number): string | undefined {
    const first = this.#heap.firstCurrent()
    if (first === undefined || first.dueMs > wallMs) return undefined
    this.#byId.delete(first.id)
    return first.id
  }

  /**
   * If the timer is late and an alarm is near, returns the last time that we know the process was running, in Unix ms.
   * Returns each stall only once.
   */
  takeStall(now: Instant): number | undefined {
    const timer = this.#timer
    if (timer === undefined || msBetween(timer.setAt, now) <= timer.waitMs + watchIntervalMs) return undefined
    if ((this.#heap.firstCurrent()?.dueMs ?? Infinity) > now.wallMs + watchMs) return undefined
    this.#timer = undefined
    return timer.setAt.wallMs
  }

  /** Emits once, when an alarm may be due. */
  next$(): Observable<unknown> {
    const { clock, scheduler } = this.context
    const wait$ = (): Observable<unknown> => {
      const first = this.#heap.firstCurrent()
      this.#timer = undefined
      if (first === undefined) return EMPTY
      const setAt = clock()
      const leftMs = Math.max(0, Math.ceil(first.dueMs - setAt.wallMs))
      const waitMs = leftMs > watchMs ? Math.min(maxWaitMs, leftMs - watchMs) : Math.min(watchIntervalMs, leftMs)
      this.#timer = { setAt, waitMs }
      return timer(waitMs, scheduler)
    }
    return this.#becameEarlier.pipe(startWith(undefined), switchMap(wait$), take(1))
  }
}
