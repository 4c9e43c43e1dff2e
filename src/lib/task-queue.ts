import { inEmptyContext } from './async-context.js'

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
  constructor(readonly failed: (cause: unknown) => void) {}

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

/**
 * A queue whose tasks serve all requests of an application, so none runs in the asynchronous context of the request that added it.
 * Only the task of `runNow` stays in the context of its caller.
 */
export class SharedTaskQueue extends TaskQueue {
  override run(task: Task): void {
    super.run(() => inEmptyContext(task))
  }
}
