import { setIoTimeout } from '../io-timeout.js'
import type { Watched } from './watchdog.js'

/** A connection that can close gracefully or at once. */
export interface OpenConnection extends Watched {
  readonly end: (how: 'listening' | 'muted') => void
  readonly destroy: () => void
}

/** All open connections of a transport. */
export class OpenConnections implements Iterable<OpenConnection> {
  readonly #all = new Set<OpenConnection>()
  /** Called when the last connection has closed. */
  #emptied: (() => void) | undefined

  add(item: OpenConnection): void {
    this.#all.add(item)
  }

  delete(item: OpenConnection): void {
    this.#all.delete(item)
    if (this.#all.size === 0) this.#emptied?.()
  }

  [Symbol.iterator](): Iterator<OpenConnection> {
    return this.#all.values()
  }

  /** Closes all connections gracefully, and destroys those that are still open after `flushMs`. */
  async close(flushMs: number): Promise<void> {
    for (const item of [...this.#all]) item.end('muted')
    if (this.#all.size === 0) return
    const cancelTimeout = setIoTimeout(flushMs, () => {
      for (const item of [...this.#all]) item.destroy()
    })
    await new Promise<void>((resolve) => (this.#emptied = resolve))
    cancelTimeout()
  }
}
