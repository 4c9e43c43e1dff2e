import type { Exchange } from '../anti-entropy/exchange.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { Context } from '../step.js'

/** How many peers a woken node asks with each heartbeat. Some of those that it knows may be gone by now. */
const askedPeers = 3

/**
 * Keeps a node from owning keys after a pause that its peers do not tolerate. They may have declared it failed and taken its keys.
 *
 * The view is stale until the node completes an exchange that began after its next heartbeat. That exchange shows the responder that the
 * node is alive, and brings the members that joined meanwhile.
 */
export class Waking {
  #lastInputMs: number
  /** The last exchange that cannot refresh the view; `Infinity` until the next heartbeat, `undefined` while the view is fresh. */
  #staleExchange: number | undefined

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly exchange: Exchange,
  ) {
    this.#lastInputMs = context.now.monotonicMs
  }

  /** Also true before the first input after the pause, because a timer of the application may run first. */
  isStale(nowMs: number, suspendedMs: number): boolean {
    const { pauseToleranceMs, heartbeatIntervalMs, evaluationIntervalMs } = this.context.settings
    const pausedMs = Math.max(nowMs - this.#lastInputMs, suspendedMs)
    const isLong = pausedMs > Math.max(pauseToleranceMs, heartbeatIntervalMs + evaluationIntervalMs)
    return this.#staleExchange !== undefined || (isLong && this.peers.live.size > 0)
  }

  /** Call it before each input. `suspendedMs`: for how long the machine was suspended since the last one. */
  noticePause(suspendedMs: number): void {
    const nowMs = this.context.now.monotonicMs
    if (this.#staleExchange === undefined && this.isStale(nowMs, suspendedMs)) this.#setStale(Infinity)
    this.#lastInputMs = nowMs
  }

  /** Call it after this node has raised its heartbeat. */
  heartbeat(): void {
    if (this.#staleExchange === undefined) return
    const { exchange } = this
    this.#staleExchange = Math.min(this.#staleExchange, exchange.initiator.pending.last)
    const digest = exchange.digest()
    for (const { address, name } of this.peers.live.pick(this.context.random, askedPeers)) {
      exchange.initiator.start(address, digest, name)
    }
  }

  /** Call it after each input. */
  noticeRefresh(): void {
    if (this.#staleExchange === undefined) return
    if (this.exchange.lastCompleted > this.#staleExchange || this.peers.live.size === 0) this.#setStale(undefined)
  }

  #setStale(exchange: number | undefined): void {
    this.#staleExchange = exchange
    this.context.emit({ kind: 'peers' })
  }
}
