import * as timers from 'node:timers/promises'
import { defer, repeat, type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'
import { LazyDeletionHeap } from '../../lib/pure/heap.js'
import { TimerAction, type TimerFunctions } from '../../lib/schedulers.js'

// The mock timers of test runners replace the exports of this module later. None of them replaces `scheduler.yield`.
const { scheduler: eventLoop, setTimeout: realDelay } = timers

const autoStepMs = 5

/** Time waits for this many turns of the event loop in a row. Work that yields more often may be polling for a later time. */
const maxBusyTurns = 10_000

/** How many immediates belong to virtual schedulers, which must not wait for each other. */
let ownImmediates = 0

const nextTurn = async (): Promise<void> => {
  ownImmediates += 1
  await eventLoop.yield()
  ownImmediates -= 1
}

/** Whether other work waits for the next turn of the event loop. Runtimes other than Node may not tell. */
const hasYieldingWork = (): boolean => {
  const resources = (process as Partial<NodeJS.Process>).getActiveResourcesInfo?.() ?? []
  return resources.filter((resource) => resource === 'Immediate').length > ownImmediates
}

/**
 * A virtual-time scheduler for whole clusters. Work that is due at the same time runs in the order of scheduling.
 * Scheduling costs O(log n) in a binary heap. The virtual scheduler of RxJS sorts its whole queue each time.
 *
 * @example
 * const scheduler = new VirtualScheduler()
 * interval(1000, scheduler).subscribe(console.log)
 * scheduler.advanceBy(3000) // 0 1 2
 */
export class VirtualScheduler implements SchedulerLike {
  readonly #queue = new LazyDeletionHeap<VirtualTimer>(sooner, ({ run }) => run !== undefined)
  readonly #timers: TimerFunctions<VirtualTimer> = {
    start: (run, delayMs) => this.#enqueue(run, delayMs),
    // A cancelled timer may stay in the queue for long. It must not keep a stopped node in memory.
    cancel: (timer) => {
      timer.run = undefined
    },
  }
  #nowMs = 0
  #enqueued = 0
  /** Exists during `follow`. `setAlarm` waits on the other scheduler for the next timer of this one. */
  #leader: { readonly now: () => number; readonly setAlarm: () => void } | undefined
  /** How many calls of `advanceUntil` run. */
  #advancing = 0
  /** In how many turns in a row other work has yielded. */
  #busyTurns = 0

  /** Milliseconds since the scheduler was made. */
  now(): number {
    return this.#leader === undefined ? this.#nowMs : Math.max(this.#nowMs, this.#leader.now())
  }

  /** @internal Whether another scheduler advances this one. */
  get isFollowing(): boolean {
    return this.#leader !== undefined
  }

  schedule<T>(work: (this: SchedulerAction<T>, state?: T) => void, delay = 0, state?: T): Subscription {
    return new TimerAction(this.#timers, work).schedule(state, delay)
  }

  /** Runs everything that is due up to then, and sets the time to it. */
  advanceTo(ms: number): void {
    this.#refuseWhileFollowing()
    while (this.#runNext(ms));
  }

  /** Runs everything that is due within that time. */
  advanceBy(ms: number): void {
    this.advanceTo(this.#nowMs + ms)
  }

  /** Like `advanceBy`, but waits for promises and `setImmediate` before each timer and after the last one. */
  async advanceByAsync(ms: number): Promise<void> {
    await this.advanceUntil(() => false, ms)
  }

  /** Like `advanceByAsync`, but stops as soon as the condition holds. Returns whether it does. */
  async advanceUntil(condition: () => boolean, withinMs: number): Promise<boolean> {
    this.#refuseWhileFollowing()
    const endMs = this.#nowMs + withinMs
    this.#advancing += 1
    try {
      while (true) {
        await nextTurn()
        if (condition()) return true
        this.#busyTurns = hasYieldingWork() ? this.#busyTurns + 1 : 0
        if (this.#busyTurns > 0 && this.#busyTurns <= maxBusyTurns) continue
        if (!this.#runNext(endMs)) return false
      }
    } finally {
      this.#advancing -= 1
    }
  }

  /** Follows real time while nothing else advances this scheduler, until the result is unsubscribed. */
  autoAdvance(): Subscription {
    const step = async (): Promise<void> => {
      await realDelay(autoStepMs)
      if (subscription.closed || this.#advancing > 0 || this.#leader !== undefined) return
      await this.advanceByAsync(autoStepMs)
    }
    const subscription = defer(step).pipe(repeat()).subscribe()
    return subscription
  }

  /**
   * Lets another scheduler advance this one, for `durationMs` or until the result is unsubscribed. Only the next timer waits in the
   * queue of the other scheduler.
   */
  follow(scheduler: SchedulerLike, durationMs: number): Subscription {
    this.#refuseWhileFollowing()
    const offsetMs = this.#nowMs - scheduler.now()
    const endMs = this.#nowMs + durationMs
    let alarm: Subscription | undefined
    const following = new Subscription(() => {
      this.#nowMs = this.now()
      this.#leader = undefined
      alarm?.unsubscribe()
    })
    const setAlarm = (): void => {
      alarm?.unsubscribe()
      const dueMs = Math.min(this.#queue.peek()?.dueMs ?? Infinity, endMs)
      if (following.closed || dueMs === Infinity) return
      const ring = (): void => {
        const hasRun = this.#runNext(dueMs)
        if (hasRun || dueMs < endMs) setAlarm()
        else following.unsubscribe()
      }
      alarm = scheduler.schedule(ring, Math.max(0, dueMs - offsetMs - scheduler.now()))
    }
    this.#leader = { now: () => Math.min(endMs, scheduler.now() + offsetMs), setAlarm }
    setAlarm()
    return following
  }

  #enqueue(run: () => void, delayMs: number): VirtualTimer {
    this.#enqueued += 1
    const timer = { dueMs: this.now() + delayMs, order: this.#enqueued, run }
    this.#queue.push(timer)
    if (this.#leader !== undefined && this.#queue.peek() === timer) this.#leader.setAlarm()
    return timer
  }

  /** Runs the next timer that is due up to `endMs`. If there is none, sets the time to `endMs` and returns false. */
  #runNext(endMs: number): boolean {
    const next = this.#queue.peek()
    const isDue = next !== undefined && next.dueMs <= endMs
    this.#nowMs = Math.max(this.#nowMs, isDue ? next.dueMs : endMs)
    if (!isDue) return false
    this.#queue.pop()
    next.run?.()
    return true
  }

  #refuseWhileFollowing(): void {
    if (this.#leader === undefined) return
    throw new Error('a marble test advances the time now: put this step into its diagram, or before the test')
  }
}

/** When an action runs. `order` breaks ties. */
interface VirtualTimer {
  readonly dueMs: number
  readonly order: number
  run: (() => void) | undefined
}

const sooner = (a: VirtualTimer, b: VirtualTimer): boolean =>
  a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order)
