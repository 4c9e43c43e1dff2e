import {
  map,
  type MonoTypeOperatorFunction,
  Observable,
  type Observer,
  type OperatorFunction,
  ReplaySubject,
  takeUntil,
} from 'rxjs'

type Task = () => void

/**
 * Runs one task at a time. A subscriber may therefore write to the source of its stream. Without a queue, a second subscriber would
 * see the write before its cause.
 *
 * The queue of RxJS's `queueScheduler` is global, so the application and other nodes in the process could delay a task there.
 */
export class TaskQueue {
  readonly #waiting: Task[] = []
  #isBusy = false

  /** @param failed Gets the error of a task. The later tasks still run. */
  constructor(private readonly failed: (cause: unknown) => void) {}

  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Runs a task at once, or after the running and the waiting ones. */
  run(task: Task): void {
    if (this.#isBusy) this.#waiting.push(task)
    else this.runNow(task)
  }

  /** Runs a task at once, also inside another one. The tasks that it adds wait until it has ended. */
  runNow(task: Task): void {
    if (this.#isBusy) return this.#attempt(task)
    this.#isBusy = true
    this.#attempt(task)
    // Not `shift`, which moves all other items of a long array.
    while (this.#waiting.length > 0) for (const next of this.#waiting.splice(0)) this.#attempt(next)
    this.#isBusy = false
  }

  #attempt(task: Task): void {
    try {
      task()
    } catch (cause) {
      this.failed(cause)
    }
  }
}

/** Delivers one notification at a time. A notification that arrives during a delivery waits until that delivery has ended. */
export function inOrder<T>(): MonoTypeOperatorFunction<T> {
  return (source$) =>
    new Observable<T>((subscriber) => {
      // Unlike a returned subscription, this also stops a source that emits synchronously.
      const unsubscribed = new ReplaySubject<void>(1)
      subscriber.add(() => unsubscribed.next())
      source$.pipe(takeUntil(unsubscribed)).subscribe(through(queueOf(subscriber), subscriber))
    })
}

/**
 * Emits the current state at once, then the new state after each change of a hot source, one at a time like `inOrder`. `read` reads
 * the state; it gets the change, or `undefined` for the first emission.
 *
 * It does not combine `merge` and `inOrder`, because that takes several times the memory, and an application may follow 10,000 keys.
 */
export function currentState<C, T>(read: (change: C | undefined) => T): OperatorFunction<C, T> {
  return (changes$) =>
    new Observable<T>((subscriber) => {
      const queue = queueOf(subscriber)
      // Inside the queue, so that the changes which a new subscriber causes wait until it has received the current state.
      queue.run(() => {
        subscriber.add(changes$.pipe(map((change) => read(change))).subscribe(through(queue, subscriber)))
        subscriber.next(read(undefined))
      })
    })
}

const queueOf = (observer: Observer<never>): TaskQueue => new TaskQueue((cause) => observer.error(cause))

const through = <T>(queue: TaskQueue, observer: Observer<T>): Observer<T> => ({
  next: (value) => queue.run(() => observer.next(value)),
  error: (cause: unknown) => queue.run(() => observer.error(cause)),
  complete: () => queue.run(() => observer.complete()),
})
