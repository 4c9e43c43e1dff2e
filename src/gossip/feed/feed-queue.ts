import type { SchedulerLike, Subscription } from 'rxjs'
import type { Clock } from '../../lib/pure/clock.js'
import { keepAliveMs } from './message.js'

type Task = () => void

/** The tasks of one kind. They all have the same delay, so their due times ascend. */
interface Lane {
  readonly delayMs: number
  readonly dueMsByTask: Map<Task, number>
}

export type LaneName = 'restOfSnapshot' | 'restOfChanges' | 'snapshot' | 'changes' | 'keepAlive'

/** Changes are collected for this long, so that a busy cluster causes about ten messages per second. */
const collectMs = 100

const minTurnMs = 2
const maxTurnMs = 100

/** New pages get their snapshots at once, until those have taken this long within a second. */
const maxUnqueuedMs = 20
/** Each may hold a thousand values between two turns. */
const maxUnfinishedSnapshots = 16
/**
 * Node accepts only one connection in each turn of the event loop. So the queue skips the turns in which a page connects, for up to
 * this long. Otherwise, the users who still wait for their connections after a deploy would drop out of their presence lists.
 */
const maxAcceptingMs = 50

/**
 * Runs the work of all feeds of a node with one timer, in short turns. So too many tasks run late, and do not block the event loop.
 * The lanes share each turn equally, so that keep-alives and snapshots do not wait behind the changes of all pages.
 *
 * No task runs early to join another one, because that would tell a page about changes which only other pages may see.
 */
export class FeedQueue {
  readonly #lanes: Record<LaneName, Lane> = {
    restOfSnapshot: newLane(0),
    restOfChanges: newLane(0),
    snapshot: newLane(0),
    changes: newLane(collectMs),
    keepAlive: newLane(keepAliveMs),
  }
  readonly #allLanes = Object.values(this.#lanes)
  #timer: { readonly dueMs: number; readonly subscription: Subscription } | undefined
  readonly #lastTurn = { endMs: -Infinity, longestTaskMs: 0 }
  #unqueued = { sinceMs: -Infinity, tookMs: 0 }
  #awaitsEndOfTurn = false
  #hasNewPage = false

  constructor(
    private readonly scheduler: SchedulerLike,
    private readonly clock: Clock,
  ) {}

  /** A task that already waits in this lane keeps its place. */
  add(lane: LaneName, task: Task): void {
    const { delayMs, dueMsByTask } = this.#lanes[lane]
    if (dueMsByTask.has(task)) return
    const dueMs = this.#nowMs() + delayMs
    dueMsByTask.set(task, dueMs)
    if (dueMs < (this.#timer?.dueMs ?? Infinity)) this.#startTimer(dueMs, delayMs)
  }

  /** Begins the snapshot of a new page: at once, unless many pages connect together. */
  admit(beginSnapshot: Task): void {
    const startMs = this.#nowMs()
    if (startMs - this.#unqueued.sinceMs > 1000 + this.#unqueued.tookMs)
      this.#unqueued = { sinceMs: startMs, tookMs: 0 }
    if (this.#unqueued.tookMs < maxUnqueuedMs && isEmpty(this.#lanes.snapshot)) {
      beginSnapshot()
      this.#unqueued.tookMs += this.#nowMs() - startMs
    } else {
      this.#hasNewPage = true
      this.add('snapshot', beginSnapshot)
    }
  }

  delete(task: Task): void {
    for (const { dueMsByTask } of this.#allLanes) dueMsByTask.delete(task)
    if (this.#allLanes.every(isEmpty)) this.#stopTimer()
  }

  #onTimer(dueMs: number): void {
    const nowMs = this.#nowMs()
    const isAccepting = this.#hasNewPage && nowMs - this.#lastTurn.endMs < maxAcceptingMs
    this.#hasNewPage = false
    if (isAccepting) return this.#startTimer(dueMs, 0)

    try {
      this.#runTurn(dueMs)
    } finally {
      // The teardown of one subscriber may throw, which must not stop the other feeds.
      this.#scheduleNextTurn()
    }
  }

  #scheduleNextTurn(): void {
    const nextDueMs = Math.min(...this.#allLanes.map(firstDueMsOf))
    if (nextDueMs === Infinity) this.#stopTimer()
    else this.#startTimer(nextDueMs, Math.max(0, nextDueMs - this.#nowMs()))
  }

  #runTurn(timerDueMs: number): void {
    // A timer may fire a fraction of a millisecond early.
    const startMs = Math.max(this.#nowMs(), timerDueMs)
    const dueLanes = this.#allLanes.filter((lane) => firstDueMsOf(lane) <= startMs)
    // The feeds get as much time as the application has kept them waiting, so that a busy host does not starve them.
    const waitedMs = startMs - Math.max(timerDueMs, this.#lastTurn.endMs)
    // A lane with long tasks overruns its share, so the others get nearly as much.
    const fairMs = this.#lastTurn.longestTaskMs * (dueLanes.length - 1)
    const turnMs = Math.min(Math.max(minTurnMs, waitedMs, fairMs), maxTurnMs)
    this.#lastTurn.longestTaskMs = 0
    for (const lane of dueLanes) this.#runLane(lane, startMs, turnMs / dueLanes.length)
    if (!this.#awaitsEndOfTurn) this.#noteEndOfTurn()
  }

  /** Node writes the responses just before it runs promises. If that time counted as waiting, each turn would lengthen the next. */
  #noteEndOfTurn(): void {
    this.#awaitsEndOfTurn = true
    void Promise.resolve().then(() => {
      this.#lastTurn.endMs = this.#nowMs()
      this.#awaitsEndOfTurn = false
    })
  }

  /** A task that adds itself again waits for the next turn. */
  #runLane(lane: Lane, dueByMs: number, budgetMs: number): void {
    const startMs = this.#nowMs()
    let nowMs = startMs
    let remainingCount = lane.dueMsByTask.size
    for (const [task, dueMs] of lane.dueMsByTask) {
      if (dueMs > dueByMs || remainingCount === 0 || nowMs - startMs >= budgetMs || this.#isBlocked(lane)) return
      lane.dueMsByTask.delete(task)
      remainingCount -= 1
      task()
      const endMs = this.#nowMs()
      this.#lastTurn.longestTaskMs = Math.max(this.#lastTurn.longestTaskMs, endMs - nowMs)
      nowMs = endMs
    }
  }

  #isBlocked(lane: Lane): boolean {
    const { snapshot, restOfSnapshot } = this.#lanes
    return lane === snapshot && restOfSnapshot.dueMsByTask.size >= maxUnfinishedSnapshots
  }

  #startTimer(dueMs: number, delayMs: number): void {
    this.#stopTimer()
    this.#timer = { dueMs, subscription: this.scheduler.schedule(() => this.#onTimer(dueMs), delayMs) }
  }

  #stopTimer(): void {
    this.#timer?.subscription.unsubscribe()
    this.#timer = undefined
  }

  #nowMs(): number {
    return this.clock().monotonicMs
  }
}

const newLane = (delayMs: number): Lane => ({ delayMs, dueMsByTask: new Map() })
const isEmpty = ({ dueMsByTask }: Lane): boolean => dueMsByTask.size === 0
const firstDueMsOf = ({ dueMsByTask }: Lane): number => dueMsByTask.values().next().value ?? Infinity
