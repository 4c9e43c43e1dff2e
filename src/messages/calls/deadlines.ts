import type { SchedulerLike, Subscription } from 'rxjs'

/** The items with one delay. They are due in the order in which they were added, so the timer waits only for the first. */
interface Lane<T> {
  readonly dueMsByItem: Map<T, number>
  timer: Subscription | undefined
}

/** Timers count whole milliseconds, so an item with less time left than this is due. */
const precisionMs = 0.5

/** Timeouts that are nearly always cancelled. Those with the same delay share a timer, because a timer for each call is expensive. */
export class Deadlines<T> {
  readonly #lanesByDelay = new Map<number, Lane<T>>()

  constructor(
    private readonly scheduler: SchedulerLike,
    private readonly expire: (item: T) => void,
  ) {}

  add(item: T, delayMs: number): void {
    const lane = this.#lanesByDelay.get(delayMs) ?? this.#openLane(delayMs)
    lane.dueMsByItem.set(item, this.scheduler.now() + delayMs)
  }

  /** Takes the arguments of `add`. Does nothing if the item has expired, or was never added. */
  cancel(item: T, delayMs: number): void {
    const lane = this.#lanesByDelay.get(delayMs)
    if (lane === undefined) return
    lane.dueMsByItem.delete(item)
    if (lane.dueMsByItem.size > 0) return
    lane.timer?.unsubscribe()
    this.#lanesByDelay.delete(delayMs)
  }

  #openLane(delayMs: number): Lane<T> {
    const lane: Lane<T> = { dueMsByItem: new Map(), timer: undefined }
    lane.timer = this.scheduler.schedule(() => this.#expireDue(lane, delayMs), delayMs)
    this.#lanesByDelay.set(delayMs, lane)
    return lane
  }

  /** An item that `expire` adds waits for the next timer, also without a delay. Otherwise a caller that retries would never stop. */
  #expireDue(lane: Lane<T>, delayMs: number): void {
    const { dueMsByItem } = lane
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
    lane.timer = this.scheduler.schedule(() => this.#expireDue(lane, delayMs), nextDueMs - this.scheduler.now())
  }
}
