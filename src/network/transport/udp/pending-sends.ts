import { setIoTimeout } from '../timeouts.js'

/** Counts the messages that are not sent yet, so that `close` can wait for them. */
export class PendingSends {
  #count = 0
  readonly #waiting = new Set<() => void>()

  get count(): number {
    return this.#count
  }

  begin(): void {
    this.#count++
  }

  end(): void {
    this.#count--
    if (this.#count > 0 || this.#waiting.size === 0) return
    for (const resolve of this.#waiting) resolve()
    this.#waiting.clear()
  }

  /** Resolves when all are sent, or after `ms`. */
  settled(ms: number): Promise<void> {
    if (this.#count === 0) return Promise.resolve()
    return new Promise((resolve) => {
      const cancelTimeout = setIoTimeout(ms, resolve)
      this.#waiting.add(() => {
        cancelTimeout()
        resolve()
      })
    })
  }
}
