import type { Exchange } from '../anti-entropy/exchange.js'
import { type Address, formatAddress } from '../lib/address.js'
import { pickOne } from '../lib/random.js'
import type { Context } from '../step.js'
import type { Seeds } from '../membership/seeds.js'

/** For this many rounds after its move, a node assumes that peers which do not answer have moved as well. */
const searchRounds = 5

/**
 * Handles a new address of this node. That is neither a restart nor a failure.
 *
 * A move takes a version, as a write does. So gossip brings every node a delta, and each delta carries the address.
 */
export class AddressChanges {
  #searchUntilMs = -Infinity
  #searchedMs = -Infinity

  constructor(
    private readonly context: Context,
    private readonly exchange: Exchange,
    private readonly seeds: Seeds,
  ) {}

  /** This node has a new address. */
  moveTo(address: Address): void {
    const { own, now, settings, report } = this.context
    const [former, current] = [formatAddress(own.address), formatAddress(address)]
    own.moveTo(address, now.monotonicMs)
    this.#searchUntilMs = now.monotonicMs + searchRounds * settings.roundIntervalMs
    this.search()
    const message = `the address of this machine changed from ${former} to ${current}: the node tells its peers`
    report({ kind: 'address-changed', message, address: current })
  }

  /** Call it while probes fail. If all nodes have moved at once, only a seed's host name leads to the others. */
  search(): void {
    const { now, settings, random } = this.context
    const nowMs = now.monotonicMs
    if (nowMs >= this.#searchUntilMs || nowMs - this.#searchedMs < settings.evaluationIntervalMs) return
    this.#searchedMs = nowMs
    const seed = pickOne(random, this.seeds.others)
    if (seed !== undefined) this.exchange.initiator.askSeed(seed.address, this.exchange.digest())
  }
}
