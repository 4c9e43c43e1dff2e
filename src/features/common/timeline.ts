import { defer, Observable, type Subscriber, switchMap, throwError } from 'rxjs'
import { SharedTaskQueue } from '../../lib/task-queue.js'

/** Describes a stream of state. */
export interface StateStream<Change, State> {
  /** The key whose changes the stream follows. By default it follows all keys. */
  readonly key?: string
  /** The stream begins when this emits. By default it begins at once. */
  readonly start$?: Observable<unknown> | undefined
  readonly current: () => State
  readonly after: (change: Change) => State
}

interface Recorded<Change> {
  readonly number: number
  readonly key: string
  readonly change: Change
}

interface Follower<Change> {
  /** The place of its subscription among all subscriptions. */
  readonly rank: number
  /** The number of the last change that was recorded before it began. */
  readonly since: number
  readonly next: (change: Change) => void
  readonly complete: () => void
}

const allKeys = Symbol('the streams of state that follow all keys')
const events = Symbol('the streams of changes')
type Group = string | typeof allKeys | typeof events

/**
 * Keeps the streams of a keyed state consistent with its reads. The owner records each change before a read can show it, and calls
 * `deliver` when the change is complete. Subscribers then get one change at a time, in an empty asynchronous context.
 *
 * A subscriber may write, so reads can be ahead of the deliveries. Each subscriber therefore gets only the changes that are recorded
 * after it has begun.
 */
export class Timeline<Change> {
  readonly #queue = new SharedTaskQueue((cause) => throwError(() => cause as Error).subscribe())
  /** A group exists only while it has a follower, so a change costs nothing for the followers of other keys. */
  readonly #groups = new Map<Group, Set<Follower<Change>>>()
  readonly #undelivered: Recorded<Change>[] = []
  #changeCount = 0
  #subscriptionCount = 0
  #isComplete = false

  get hasUndelivered(): boolean {
    return this.#undelivered.length > 0
  }

  /** Whether any stream would get a change of this key. */
  isObserved(key: string): boolean {
    return this.#groups.has(key) || this.#groups.has(allKeys) || this.#groups.has(events)
  }

  /**
   * The current state, and then the state after each change. The streams of state get a change in the order of their subscriptions, so
   * `withLatestFrom` combines states of the same moment.
   */
  state$<State>({ key, start$, current, after }: StateStream<Change, State>): Observable<State> {
    const follow$ = (rank: number) =>
      new Observable<State>((subscriber) => {
        // This comes first, because the read itself may record a change.
        const first = current()
        // If the subscriber writes, it gets that change only after it has returned.
        this.#queue.runNow(() => {
          this.#follow(key ?? allKeys, rank, subscriber, after)
          subscriber.next(first)
        })
      })
    return defer(() => {
      const rank = ++this.#subscriptionCount
      return start$ === undefined ? follow$(rank) : start$.pipe(switchMap(() => follow$(rank)))
    })
  }

  /** The changes of all keys. Each arrives after the streams of state have got it. */
  changes$<Event>(eventOf: (change: Change) => Event): Observable<Event> {
    return new Observable((subscriber) => this.#follow(events, ++this.#subscriptionCount, subscriber, eventOf))
  }

  /** Runs no code of a subscriber. */
  record(key: string, change: Change): void {
    if (this.isObserved(key)) this.#undelivered.push({ number: ++this.#changeCount, key, change })
  }

  /** Gives the oldest recorded changes to the subscribers. Inside a delivery, it does so after that delivery. Returns their number. */
  deliver(maxCount = Infinity): number {
    if (!this.hasUndelivered) return 0
    const due = this.#undelivered.splice(0, maxCount)
    this.#queue.run(() => {
      for (const recorded of due) {
        notify(this.#followersOfState(recorded.key), recorded)
        notify(this.#groups.get(events), recorded)
      }
    })
    return due.length
  }

  /** Delivers the remaining changes, and completes all streams. */
  complete(): void {
    this.deliver()
    this.#queue.run(() => {
      this.#isComplete = true
      for (const group of this.#groups.values()) for (const follower of group) follower.complete()
    })
  }

  #follow<T>(name: Group, rank: number, subscriber: Subscriber<T>, select: (change: Change) => T): void {
    const complete = (): void => subscriber.complete()
    if (this.#isComplete) return this.#queue.run(complete)
    const follower = {
      rank,
      since: this.#changeCount,
      next: (change: Change) => subscriber.next(select(change)),
      complete,
    }
    const group = this.#groups.get(name) ?? new Set()
    this.#groups.set(name, group.add(follower))
    subscriber.add(() => {
      group.delete(follower)
      if (group.size === 0) this.#groups.delete(name)
    })
  }

  #followersOfState(key: string): Iterable<Follower<Change>> | undefined {
    const ofKey = this.#groups.get(key)
    const ofAll = this.#groups.get(allKeys)
    if (ofKey === undefined || ofAll === undefined) return ofKey ?? ofAll
    return [...ofKey, ...ofAll].sort((one, other) => one.rank - other.rank)
  }
}

const notify = <Change>(followers: Iterable<Follower<Change>> = [], { number, change }: Recorded<Change>): void => {
  for (const follower of followers) if (follower.since < number) follower.next(change)
}
