/**
 * Queues work until the gate is opened. Unlike a promise, an open gate runs new work synchronously, so the work stays
 * in order.
 */
export class Gate {
  readonly #waiting: (() => void)[] = []
  #isOpen = false

  get isOpen(): boolean {
    return this.#isOpen
  }

  whenOpen(work: () => void): void {
    if (this.#isOpen) work()
    else this.#waiting.push(work)
  }

  /** Opens the gate and runs the queued work. Idempotent. */
  open(): void {
    this.#isOpen = true
    for (const work of this.#waiting.splice(0)) work()
  }
}
