import { formatAddress, isSameAddress } from '../lib/address.js'
import type { InnerMessage, SuspicionReport } from '../protocol/message.js'
import type { Context } from '../step.js'

/** The node waits this many heartbeats for a digest at its address. In a healthy cluster one arrives every round or two. */
const heartbeatsToReport = 6

/**
 * Notices that no peer reaches this node at the address that it advertises: the option `advertise` has a typo, or the node is behind NAT.
 *
 * Such a node reaches its peers, and they answer. So it refutes each suspicion, and the cluster looks healthy. The signs are that a peer
 * suspects the node, and that no digest has ever arrived that was sent to its address.
 */
export class AdvertisedAddress {
  /** The last address at which a peer reached this node. */
  #reachedAt: string | undefined
  /** The last suspicion of this node that is not reported yet. */
  #suspicion: SuspicionReport | undefined
  /** Heartbeats during which this node received messages. */
  #heartbeats = 0
  #isConnected = false

  constructor(private readonly context: Context) {}

  /** Call it with each message from a peer. */
  heard(message: InnerMessage): void {
    this.#isConnected = true
    this.#compare(message)
    if (message.type === 'digest' && message.to === this.#address) this.#reachedAt = message.to
    if (message.type !== 'rumor') return
    const { name, generation } = this.context.own
    const suspicion = message.suspicions?.find((report) => report.name === name && report.generation === generation)
    this.#suspicion = suspicion ?? this.#suspicion
  }

  /** Call it with each heartbeat. Intervals without any message do not count, because the node may be isolated. */
  heartbeat(): void {
    if (this.#isConnected) this.#heartbeats += 1
    this.#isConnected = false
    if (this.#suspicion === undefined || this.#heartbeats < heartbeatsToReport) return
    const { unansweredBy, unreachableFrom } = this.#suspicion
    this.#suspicion = undefined
    const address = this.#address
    if (this.#reachedAt === address) return
    const peers = [...new Set([...unreachableFrom, ...unansweredBy])].join(', ')
    this.#report(
      `no peer reaches this node at ${address}, the address that it advertises (tried by ${peers}): ` +
        'set the option "advertise" to an address and port to which the peers can connect, or open them in the firewall',
    )
  }

  /** Containers on several machines often have the same inner address. */
  #compare({ sender }: InnerMessage): void {
    const { own } = this.context
    if (sender.name === own.name || !isSameAddress(sender.address, own.address)) return
    this.#report(
      `${sender.name} advertises the same address as this node, ${this.#address}: ` +
        'set the option "advertise" of each node to an address at which the others reach it',
    )
  }

  get #address(): string {
    return formatAddress(this.context.own.address)
  }

  #report(message: string): void {
    this.context.report({ kind: 'address-unreachable', message, address: this.#address })
  }
}
