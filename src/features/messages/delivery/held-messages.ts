import type { PeerName } from '../../../gossip/index.js'
import type { MessagesContext } from '../context.js'

/** Bounds the messages that wait in the `StartupHold`, and reports those that are never delivered. */
export class HeldMessages {
  /** How many of each peer's messages we've acknowledged but neither delivered nor reported. */
  readonly #undelivered = new Map<PeerName, number>()
  #bytes = 0

  constructor(private readonly context: MessagesContext) {}

  /** Calls `deliver` when the hold ends, or drops the message if too many are waiting. */
  add(peer: PeerName, bytes: number, deliver: () => void): void {
    const { hold, maxUnackedBytes } = this.context
    const wasFull = this.#bytes > maxUnackedBytes
    this.#count(peer, 1)
    if (wasFull) return
    this.#bytes += bytes
    hold.whenOver(() => {
      this.#count(peer, -1)
      deliver()
    })
    if (this.#bytes > maxUnackedBytes) hold.whenOver(() => this.reportUndelivered())
  }

  reportUndelivered(): void {
    const undelivered = [...this.#undelivered].filter(([, count]) => count > 0)
    this.#undelivered.clear()
    this.#bytes = 0
    for (const [peer, count] of undelivered) this.context.losses.missed({ peer, count })
  }

  #count(peer: PeerName, change: number): void {
    this.#undelivered.set(peer, (this.#undelivered.get(peer) ?? 0) + change)
  }
}
