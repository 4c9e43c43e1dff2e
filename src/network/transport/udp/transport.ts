import { setTimeout as delay } from 'node:timers/promises'
import { type Address, formatAddress, isAddress } from '../../../core/lib/address.js'
import type { Message } from '../../../core/protocol/message.js'
import { BindError } from '../../../lib/errors.js'
import type { Overrides } from '../../../lib/options.js'
import { HostNames } from '../host-names.js'
import { sharedByTransport } from '../tcp/tcp-port.js'
import { TransportStreams } from '../transport-streams.js'
import type { Codec, Route, Transport } from '../transport.js'
import { bindSocket } from './bind.js'
import { Endpoint } from './endpoint.js'
import { completeUdpOptions, refuseTooSmallDatagrams, type UdpTransportOptions } from './options.js'

/**
 * A transport over UDP, with one datagram for each message. It needs no connections, and gossip repairs lost datagrams.
 * It opens nothing before `listen`.
 *
 * Set `maxMessageBytes` of the node to what a datagram can carry: about 1,400 where packets get lost or cross routers, up to
 * 60,000 on loopback and in one data centre. All nodes of a cluster need the same transport.
 *
 * `received$` and `problems$` are hot, replay nothing, never error and complete at the end of `close`.
 *
 * @example
 * const gossip = createGossip({ cluster: 'orders', maxMessageBytes: 60_000 }, { transport: udpTransport() })
 */
export const udpTransport = (options: Overrides<UdpTransportOptions> = {}): Transport =>
  new UdpTransport(completeUdpOptions(options))

class UdpTransport implements Transport {
  readonly #options: UdpTransportOptions
  readonly #streams = new TransportStreams()
  readonly #names: HostNames
  #binding: Promise<Endpoint> | undefined
  #endpoint: Endpoint | undefined
  #closing: Promise<void> | undefined

  readonly received$ = this.#streams.received$
  readonly problems$ = this.#streams.problems$

  constructor(options: UdpTransportOptions) {
    this.#options = options
    this.#names = new HostNames(options)
  }

  // Arrow functions, so that a wrapper can copy them from the transport.
  readonly listen = async (codec: Codec, bind: Address): Promise<Address> => {
    const refusal = this.#bindFault(bind)
    if (refusal !== undefined) throw new BindError(`cannot listen on ${formatAddress(bind)}: ${refusal}`)
    refuseTooSmallDatagrams(this.#options, codec)
    this.#binding = this.#bind(codec, bind)
    try {
      this.#endpoint = await this.#binding
      sharedByTransport.set(this.#endpoint.bound, { names: this.#names })
      return this.#endpoint.bound
    } catch (error) {
      this.#binding = undefined
      throw error
    }
  }

  readonly send = (to: Address, message: Message, route: Route = 'any'): void => {
    if (this.#closing !== undefined) return
    if (this.#endpoint !== undefined) return this.#endpoint.send(to, message, route)
    const address = formatAddress(to)
    const detail = 'sent before listening'
    this.#streams.report({ kind: 'unreachable', address, outbound: true, refused: false, detail })
  }

  readonly prefetch = (host: string): void => this.#names.prefetch(host)

  readonly resolve = (host: string): Promise<readonly string[]> => this.#names.resolve(host)

  readonly close = (flushMs: number = this.#options.flushMs): Promise<void> => (this.#closing ??= this.#close(flushMs))

  async #bind(codec: Codec, bind: Address): Promise<Endpoint> {
    const socket = await bindSocket(bind, this.#names, this.#options.receiveBufferBytes)
    if (this.#closing === undefined) {
      return new Endpoint(socket, bind.host, codec, this.#names, this.#options, this.#streams)
    }
    socket.close()
    throw new BindError(`closed before ${formatAddress(bind)} was bound; make a new transport to listen again`)
  }

  async #close(flushMs: number): Promise<void> {
    const startedAt = performance.now()
    const endpoint = await Promise.race([
      this.#binding?.catch(() => undefined),
      delay(flushMs, undefined, { ref: false }),
    ])
    // A socket that is bound later closes itself.
    await endpoint?.close(Math.max(0, flushMs - (performance.now() - startedAt)))
    this.#names.close()
    await this.#streams.complete()
  }

  #bindFault(bind: Address): string | undefined {
    if (this.#closing !== undefined) return 'this transport was closed; make a new one'
    if (this.#binding !== undefined) return 'this transport listens already; make another one'
    return isAddress(bind) ? undefined : 'no host with a port from 0 to 65535'
  }
}
