import type { Peer, PeerName } from '../../index.js'

const maxDepartures = 1000

/**
 * This node's local quota: how many hits of a key it may admit before the owner of the counter has acknowledged them. The nodes
 * divide `limit * tolerance` equally among themselves.
 */
export class Allowance {
  #livePeers: ReadonlySet<PeerName> = new Set()
  /** The times at which peers have left or failed, oldest first. */
  readonly #departuresMs: number[] = []
  #isWithdrawn = false

  constructor(private readonly tolerance: number) {}

  /** A peer that has left or failed may have used its share, so it counts for one more window. */
  hitsFor(limit: number, windowMs: number, clockMs: number): number {
    if (this.tolerance === 0 || this.#isWithdrawn) return 0
    const lastExpired = this.#departuresMs.findLastIndex((departedMs) => departedMs + windowMs <= clockMs)
    const departed = this.#departuresMs.length - 1 - lastExpired
    return Math.floor((limit * this.tolerance) / (1 + this.#livePeers.size + departed))
  }

  setPeers(peers: Iterable<Peer>, clockMs: number): void {
    const live = new Set([...peers].filter(({ status }) => status === 'alive').map(({ name }) => name))
    for (const name of this.#livePeers) if (!live.has(name)) this.#departuresMs.push(clockMs)
    while (this.#departuresMs.length > maxDepartures) this.#departuresMs.shift()
    this.#livePeers = live
  }

  /** Sets the allowance to 0, because a process that is shutting down could not report further hits. */
  withdraw(): void {
    this.#isWithdrawn = true
  }
}
