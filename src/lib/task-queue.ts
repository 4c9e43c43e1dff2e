import { inEmptyContext } from './async-context.js'

type Task = () => void

/**
 * Runs one task at a time, so a subscriber can safely write back to its stream's source. Without the queue, that write
 * would be emitted while the original event was still being delivered, so later subscribers would see the write before
 * the event that caused it.
 *
 * We avoid RxJS's `queueScheduler` because its queue is global, so the application or other nodes could delay our
 * tasks.
 */
export class TaskQueue {
  readonly #waiting: Task[] = []
  #isBusy = false

  /** @param failed Called when a task throws. Later tasks still run. */
  constructor(readonly failed: (cause: unknown) => void) {}

  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Runs a task immediately if idle, or queues it otherwise. */
  run(task: Task): void {
    if (this.#isBusy) this.#waiting.push(task)
    else this.runNow(task)
  }

  /** Runs a task immediately, even from within another task. Any tasks it queues run after it finishes. */
  runNow(task: Task): void {
    if (this.#isBusy) return this.#attempt(task)
    this.#isBusy = true
    this.#attempt(task)
    // Avoid `shift`, which is O(n) on long arrays.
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

/**
 * A queue shared by all of an application's requests, so its tasks run in an empty async context. Only `runNow`
 * preserves the caller's context.
 */
export class SharedTaskQueue extends TaskQueue {
  override run(task: Task): void {
    super.run(() => inEmptyContext(task))
  }
}
