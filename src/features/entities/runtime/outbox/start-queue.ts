import { type SchedulerLike, Subscription } from 'rxjs'

/** A slice ends at either limit, so that the process stays responsive. */
const sliceMs = 200
const startsPerSlice = 1000

/**
 * Starts handlers outside the code that has committed their events. A tick for each would let only `handlerConcurrency`
 * fast handlers run between two commits of 500 rows. So handlers follow each other at once, until a time slice ends.
 */
export class StartQueue {
  readonly #starts = new Set<() => void>()
  #nextSlice = Subscription.EMPTY
  #sliceEndMs = -Infinity
  #startsLeft = 0
  #isRunning = false

  constructor(private readonly scheduler: SchedulerLike) {}

  add(start: () => void): void {
    this.#starts.add(start)
    this.#planSlice()
  }

  /** Uses the rest of the current slice. Call it when a handler has ended. */
  resume(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    for (const start of this.#starts) {
      if (this.#startsLeft === 0 || this.scheduler.now() > this.#sliceEndMs) break
      this.#startsLeft -= 1
      this.#starts.delete(start)
      start()
    }
    this.#isRunning = false
    this.#planSlice()
  }

  #planSlice(): void {
    if (this.#starts.size === 0 || !this.#nextSlice.closed) return
    this.#nextSlice = this.scheduler.schedule(() => {
      this.#nextSlice.unsubscribe()
      this.#sliceEndMs = this.scheduler.now() + sliceMs
      this.#startsLeft = startsPerSlice
      this.resume()
    })
  }
}
