import { formatAddress, isSameAddress } from '../lib/address.js'
import type { Delta, Sender } from '../protocol/message.js'
import type { Context } from '../step.js'

/**
 * This node's claim to its name.
 *
 * A process that starts under a name in use must not replace the live node. So it asks first: as soon as a peer tells it that another
 * process lives under its name, it asks that process, and sends nobody its own values until the question is settled. If nobody
 * listens there, or nobody answers within `pauseToleranceMs`, it takes the name over.
 *
 * The claim is established once other nodes know this process. A node with an established claim refuses every process that asks it under
 * its own name.
 */
export class NameClaim {
  #isEstablished = false
  #holder: Sender | undefined
  /** The sum of the timeouts of the probes. Unlike the clock, it does not count a pause of this node. */
  #waitedMs = 0
  #nextMs = Infinity

  constructor(
    private readonly context: Context,
    private readonly ask: (rival: Sender) => void,
  ) {}

  /** Whether other nodes know this process. */
  get isEstablished(): boolean {
    return this.#isEstablished
  }

  /** Whether this node waits for the answer of a process that may have its name. */
  get isContested(): boolean {
    return this.#holder !== undefined
  }

  /** When the next probe is due, on the monotonic clock; `Infinity` if none is. */
  get nextMs(): number {
    return this.#nextMs
  }

  /** Other nodes now know this process. */
  establish(): void {
    this.#isEstablished = true
  }

  /** A peer knows an earlier process with this node's name. */
  earlierProcess({ name, address, generation, status }: Delta): void {
    const isElsewhere = !isSameAddress(address, this.context.own.address)
    if (this.#isEstablished || this.isContested || status !== 'alive' || !isElsewhere) return
    this.#holder = { name, address, generation }
    this.#waitedMs = 0
    this.#askAgain()
  }

  /** Asks again when it is time. Returns whether this node takes the name over now, because nobody has answered. */
  tryTakeOver(): boolean {
    if (this.context.now.monotonicMs < this.#nextMs) return false
    if (this.#waitedMs <= this.context.settings.pauseToleranceMs) this.#askAgain()
    else this.#takeOver()
    return !this.isContested
  }

  /** No process of this name is at an address (`host:port`): nobody can be reached there, or a peer of another name answers. */
  vacant(address: string): void {
    if (this.#holder === undefined || formatAddress(this.#holder.address) !== address) return
    this.#waitedMs = Infinity
    this.#nextMs = -Infinity
  }

  /** Whether this node refuses a process that asks it under its own name. Of two that nobody knows yet, the earlier process refuses. */
  refuses({ name, generation }: Sender): boolean {
    const { own } = this.context
    if (name !== own.name || generation === own.generation || own.status === 'left') return false
    return this.#isEstablished || own.generation < generation
  }

  /** Probes a process that this node has refused. If only that process is established, it refuses in turn, and this node stops. */
  checkRival(rival: Sender): void {
    if (!this.#isEstablished) this.ask(rival)
  }

  /** Whether this node gives way to a process that refuses it. Of two that others know, the earlier process gives way to its replacement. */
  yieldsTo({ generation }: Sender): boolean {
    return !this.#isEstablished || generation > this.context.own.generation
  }

  #askAgain(): void {
    const { now, roundTrips } = this.context
    this.#waitedMs += roundTrips.timeoutMs
    this.#nextMs = now.monotonicMs + roundTrips.timeoutMs
    this.ask(this.#holder as Sender)
  }

  #takeOver(): void {
    this.#holder = undefined
    this.#nextMs = Infinity
    this.#isEstablished = true
  }
}
