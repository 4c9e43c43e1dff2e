import { type Address, formatAddress, isDialable } from '../../../core/lib/address.js'
import type { Message } from '../../../core/protocol/message.js'
import type { Route, TransportProblem } from '../transport.js'
import { tooManyUnknown, UnknownAddresses } from '../unknown-addresses.js'
import type { Context } from './context.js'
import { Outbound } from './outbound.js'

/**
 * How many idle connections stay open: the last used ones. A node of a small cluster then rarely opens a new one, which costs more CPU
 * than the messages of several rounds.
 */
const maxIdle = 8

/** The connections this node opened. */
export class Pool {
  readonly #context: Context
  /** One for each address, used for all its messages. In order of use, the longest unused first. */
  readonly #byAddress = new Map<string, Outbound>()
  /** Those that take no further messages: used for one exchange with a seed, or closing. */
  readonly #others = new Set<Outbound>()
  readonly #unknown = new UnknownAddresses()

  constructor(context: Context) {
    this.#context = context
  }

  send(to: Address, message: Message, route: Route): void {
    const address = formatAddress(to)
    const outbound = (route === 'any' ? this.#take(address) : undefined) ?? this.#open(to, address, route)
    if (outbound === undefined) return
    if (route === 'any') this.#byAddress.set(address, outbound)
    else this.#others.add(outbound)
    outbound.send(message)
  }

  /** The connection takes no further messages. */
  forget(outbound: Outbound): void {
    const { address } = outbound
    if (this.#byAddress.get(address) === outbound) this.#byAddress.delete(address)
    this.#others.add(outbound)
  }

  /** The connection is established. */
  connected({ address }: Outbound): void {
    this.#unknown.reached(address)
  }

  isKept(outbound: Outbound): boolean {
    return [...this.#byAddress.values()].slice(-maxIdle).includes(outbound)
  }

  /** The socket is closed. */
  left(outbound: Outbound): void {
    this.#others.delete(outbound)
  }

  #take(address: string): Outbound | undefined {
    const outbound = this.#byAddress.get(address)
    this.#byAddress.delete(address)
    return outbound
  }

  #open(to: Address, address: string, route: Route): Outbound | undefined {
    const { options } = this.#context
    if (!isDialable(to)) {
      this.#report(address, 'unreachable', 'not an address that can be dialled')
      return undefined
    }
    if (!this.#unknown.admit(address)) {
      this.#report(address, 'not-sent', tooManyUnknown)
      return undefined
    }
    if (!this.#makeRoom()) {
      const lost = `all ${options.maxOutboundConnections} connections are in use; the message is lost`
      this.#report(address, 'not-sent', lost)
      return undefined
    }
    return new Outbound(to, address, route, this.#context, this)
  }

  /** At the limit this destroys an idle connection. A graceful close would not free its socket in time. */
  #makeRoom(): boolean {
    if (this.#byAddress.size + this.#others.size < this.#context.options.maxOutboundConnections) return true
    for (const outbound of [...this.#others, ...this.#byAddress.values()]) {
      if (!outbound.disposable) continue
      outbound.destroy()
      this.#others.delete(outbound)
      return true
    }
    return false
  }

  #report(address: string, kind: TransportProblem['kind'], detail: string): void {
    this.#context.streams.report({ kind, address, outbound: true, refused: false, detail })
  }
}
