/** Holds work back until it opens. Unlike a promise, it then runs further work at once, so all work keeps its order. */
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

  /** Runs the work that has waited. Idempotent. */
  open(): void {
    this.#isOpen = true
    for (const work of this.#waiting.splice(0)) work()
  }
}
