import { type Address, formatAddress, isDialable } from '../lib/address.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { Context } from '../step.js'

const maxRemembered = 1024
const rememberedForMs = 60_000
const probesBeforeReport = 3

/**
 * The senders of encrypted messages that seem older than this node. Such a message is a recording, or the sender's clock is behind.
 * The ack of a probe proves the latter, and the codec then accepts the sender.
 */
export class StaleSenders {
  readonly #probes = new BoundedMap<string, { readonly count: number; readonly lastMs: number }>(maxRemembered)

  constructor(
    private readonly context: Context,
    private readonly probe: (to: Address) => void,
  ) {}

  /** Probes a sender unless an ack may still arrive. Returns whether to report the sender, because several probes have not helped. */
  verify(sender: Address): boolean {
    const { now, roundTrips } = this.context
    const address = formatAddress(sender)
    const { count = 0, lastMs = -Infinity } = this.#probes.get(address) ?? {}
    const sinceMs = now.monotonicMs - lastMs
    if (sinceMs < roundTrips.timeoutMs || !isDialable(sender)) return false
    const recent = sinceMs < rememberedForMs ? count : 0
    this.#probes.set(address, { count: recent + 1, lastMs: now.monotonicMs })
    this.probe(sender)
    return recent >= probesBeforeReport
  }
}
