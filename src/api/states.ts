import { Observable, type Subscriber } from 'rxjs'
import type { TaskQueue } from '../lib/in-order.js'

/** The parts of a node's state other than values. `self` is this node's entry in `members`. `copies`: one has caught up. */
export const changes = {
  status: Symbol(),
  peers: Symbol(),
  self: Symbol(),
  pressure: Symbol(),
  copies: Symbol(),
} as const

/** One of `changes`, or a key whose value has changed on any member. */
type Change = symbol | string

interface Follower {
  /** Ascends with each subscription. */
  readonly rank: number
  readonly subscriber: Subscriber<unknown>
  readonly read: () => unknown
}

/**
 * The streams of a node's state, such as `peers$` and `values$`.
 *
 * They emit in the order of their subscriptions. `withLatestFrom` subscribes to its arguments before its source, so it sees the new
 * state in either direction. No fixed order of the streams could give that.
 */
export class States {
  /** By change, so that a subscription costs nothing when other keys change. */
  readonly #followers = new Map<Change, Set<Follower>>()
  readonly #due = new Set<Follower>()
  #subscriptions = 0
  #isComplete = false

  constructor(private readonly queue: TaskQueue) {}

  /** Emits the result of `read` at once, and once after each step that makes any of these changes. */
  follow$<T>(followed: readonly Change[], read: () => T): Observable<T> {
    return new Observable<T>((subscriber) => {
      const follower = { rank: this.#subscriptions++, subscriber, read }
      for (const change of followed)
        this.#followers.set(change, (this.#followers.get(change) ?? new Set()).add(follower))
      subscriber.add(() => {
        for (const change of followed) {
          const followers = this.#followers.get(change)
          followers?.delete(follower)
          if (followers?.size === 0) this.#followers.delete(change)
        }
      })
      // In the queue, so that the changes which a new subscriber causes wait until it has received the current state.
      this.queue.runNow(() => {
        subscriber.next(read())
        if (this.#isComplete) subscriber.complete()
      })
    })
  }

  /** Notes a change for the next `emit`. */
  change(change: Change): void {
    const followers = this.#followers.get(change)
    if (followers !== undefined) for (const follower of followers) this.#due.add(follower)
  }

  emit(): void {
    if (this.#due.size === 0) return
    for (const { subscriber, read } of this.#takeDue()) if (!subscriber.closed) subscriber.next(read())
  }

  complete(): void {
    this.#isComplete = true
    for (const change of this.#followers.keys()) this.change(change)
    for (const { subscriber } of this.#takeDue()) subscriber.complete()
  }

  #takeDue(): readonly Follower[] {
    const due = [...this.#due].sort((a, b) => a.rank - b.rank)
    this.#due.clear()
    return due
  }
}
