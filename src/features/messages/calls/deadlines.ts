import type { SchedulerLike, Subscription } from 'rxjs'

/** The items with one delay. They are due in the order in which they were added, so the timer waits only for the first. */
interface TimerQueue<T> {
  readonly dueMsByItem: Map<T, number>
  timer: Subscription | undefined
}

/** Timers count whole milliseconds, so an item with less time left than this is due. */
const precisionMs = 0.5

/** Timeouts that are nearly always cancelled. Those with the same delay share a timer, because a timer for each call is expensive. */
export class Deadlines<T> {
  readonly #queuesByDelay = new Map<number, TimerQueue<T>>()

  constructor(
    private readonly scheduler: SchedulerLike,
    private readonly expire: (item: T) => void,
  ) {}

  add(item: T, delayMs: number): void {
    const queue = this.#queuesByDelay.get(delayMs) ?? this.#openQueue(delayMs)
    queue.dueMsByItem.set(item, this.scheduler.now() + delayMs)
  }

  /** Takes the arguments of `add`. Does nothing if the item has expired, or was never added. */
  cancel(item: T, delayMs: number): void {
    const queue = this.#queuesByDelay.get(delayMs)
    if (queue === undefined) return
    queue.dueMsByItem.delete(item)
    if (queue.dueMsByItem.size > 0) return
    queue.timer?.unsubscribe()
    this.#queuesByDelay.delete(delayMs)
  }

  #openQueue(delayMs: number): TimerQueue<T> {
    const queue: TimerQueue<T> = { dueMsByItem: new Map(), timer: undefined }
    queue.timer = this.scheduler.schedule(() => this.#expireDue(queue, delayMs), delayMs)
    this.#queuesByDelay.set(delayMs, queue)
    return queue
  }

  /** An item that `expire` adds waits for the next timer, also without a delay. Otherwise a caller that retries would never stop. */
  #expireDue(queue: TimerQueue<T>, delayMs: number): void {
    const { dueMsByItem } = queue
    const untilMs = this.scheduler.now() + precisionMs
    const due: T[] = []
    for (const [item, dueMs] of dueMsByItem) {
      if (dueMs > untilMs) break
      due.push(item)
    }
    for (const item of due) {
      if (!dueMsByItem.has(item)) continue
      this.cancel(item, delayMs)
      this.expire(item)
    }
    const [nextDueMs] = dueMsByItem.values()
    if (nextDueMs === undefined) return
    queue.timer = this.scheduler.schedule(() => this.#expireDue(queue, delayMs), nextDueMs - this.scheduler.now())
  }
}
