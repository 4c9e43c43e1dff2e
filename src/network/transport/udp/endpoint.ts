import { isRight, right } from 'fp-ts/lib/Either.js'
import type { RemoteInfo, Socket } from 'node:dgram'
import { isIP } from 'node:net'
import { type Address, formatAddress, isDialable } from '../../../core/lib/address.js'
import { pickOne } from '../../../core/lib/random.js'
import type { Message } from '../../../core/protocol/message.js'
import { messageOf } from '../../../lib/show.js'
import type { HostNames } from '../host-names.js'
import { asReached, canonicalIp, type Reach, reachOf, withoutMapping } from '../ip.js'
import { decodeReceived, isOutOfResources, type TransportStreams } from '../transport-streams.js'
import type { Codec, Route, TransportProblem } from '../transport.js'
import { tooManyUnknown, UnknownAddresses } from '../unknown-addresses.js'
import { AddressValidation } from './address-validation.js'
import { openSocket } from './bind.js'
import { ExtraSockets } from './extra-sockets.js'
import { isPortCheck, PortChecks } from './port-checks.js'
import type { UdpTransportOptions } from './options.js'
import { PendingSends } from './pending-sends.js'

/** One datagram, and where it goes. */
interface Outgoing {
  readonly socket: Socket
  readonly ip: string
  readonly port: number
  /** The address as the caller wrote it, for reports. */
  readonly address: string
  readonly datagram: Uint8Array
}

const lineBreak = 0x0a

/** In a burst to closed ports, each attempt sends at least half of the datagrams that remain. */
const maxSendAttempts = 16

/** Sends and receives the datagrams of one node. It reports what goes wrong and never throws. */
export class Endpoint {
  readonly bound: Address
  readonly #reach: Reach
  readonly #pendingSends = new PendingSends()
  readonly #portChecks: PortChecks
  readonly #validation = new AddressValidation()
  readonly #unknown = new UnknownAddresses()
  readonly #extraSockets: ExtraSockets
  #isOpen = true

  constructor(
    private readonly socket: Socket,
    host: string,
    private readonly codec: Codec,
    private readonly names: HostNames,
    private readonly options: UdpTransportOptions,
    private readonly streams: TransportStreams,
  ) {
    const { port, address } = socket.address()
    this.bound = { host, port }
    this.#reach = reachOf(address)
    this.#portChecks = new PortChecks(options.refusalWaitMs, (refusing) =>
      this.#report(refusing, 'unreachable', 'nobody listens there', true, true),
    )
    this.#extraSockets = new ExtraSockets(async () => this.#listenTo(await openSocket(address, 0)))
    this.#listenTo(socket)
  }

  send(to: Address, message: Message, route: Route): void {
    const address = formatAddress(to)
    if (!isDialable(to)) return this.#report(address, 'unreachable', 'not an address that can be dialled')
    if (this.#isFull) return this.#reportFull(address)
    const sendTo = (ip: string, isOnly: boolean, socket = this.socket): void => {
      if (!this.#unknown.admit(formatAddress({ host: ip, port: to.port }))) {
        this.#pendingSends.end()
        return this.#report(address, 'not-sent', tooManyUnknown)
      }
      // Not before the lookup, because the keys of the node may change meanwhile.
      const datagram = this.#encode(address, message)
      if (datagram === undefined) return this.#pendingSends.end()
      const isSent = this.#sendTo({ socket, ip, port: to.port, address, datagram })
      // If one address of several refuses, that says nothing about the others.
      if (isSent && isOnly && message.type === 'digest') this.#portChecks.asked(ip, to.port, address)
    }
    this.#pendingSends.begin()
    if (isIP(to.host) !== 0 && route === 'any') return sendTo(canonicalIp(to.host), true)
    const extra = route === 'new' ? this.#extraSockets.take().catch(() => this.socket) : this.socket
    Promise.all([this.#resolve(to.host), extra])
      .then(([ips, socket]) => sendTo(pickOne(this.options.random, ips) as string, ips.length === 1, socket))
      .catch((cause: unknown) => this.#sent(address, cause instanceof Error ? cause : new Error(messageOf(cause))))
  }

  /** Waits until everything is sent, for at most `flushMs`. Then closes, and the port is free. */
  async close(flushMs: number): Promise<void> {
    await this.#pendingSends.settled(flushMs)
    this.#isOpen = false
    this.#portChecks.close()
    this.#extraSockets.close()
    await new Promise<void>((resolve) => this.socket.close(resolve))
  }

  /** Returns the addresses of a host that this socket can reach: at least one. */
  async #resolve(host: string): Promise<string[]> {
    const ips = (await this.names.resolve(host)).map(canonicalIp)
    const reached = ips.filter((ip) => asReached(ip, this.#reach) !== undefined)
    if (reached.length === 0) throw new Error(`${host} has no address that this socket can reach`)
    return reached
  }

  #listenTo(socket: Socket): Socket {
    return socket
      .on('message', (datagram, from) => this.#receive(socket, datagram, from))
      .on('error', (error) => this.#report(formatAddress(this.bound), 'socket-error', error.message, false))
  }

  #receive(socket: Socket, datagram: Buffer, { address: ip, port }: RemoteInfo): void {
    if (!this.#isOpen || isPortCheck(datagram)) return
    const host = withoutMapping(ip)
    const from = formatAddress({ host, port })
    const answer = (bytes: Uint8Array): void => {
      this.#pendingSends.begin()
      this.#sendTo({ socket, ip: host, port, address: from, datagram: bytes })
    }
    if (datagram[0] === lineBreak) return this.#validation.receive(datagram, from, answer)
    const content = decodeReceived(this.codec, right(datagram))
    if (isRight(content)) {
      this.#unknown.reached(from)
      if (content.right.type === 'reply') this.#portChecks.answered(host, port)
    }
    const answerWithinLimit = this.#validation.limit(from, datagram.length, answer)
    const reply = (message: Message): void => {
      if (!this.#isOpen) return
      if (this.#isFull) return this.#reportFull(from)
      const encoded = this.#encode(from, message)
      if (encoded !== undefined) answerWithinLimit(encoded)
    }
    this.streams.receive({ from, content, reply })
  }

  get #isFull(): boolean {
    return this.#pendingSends.count >= this.options.maxPendingSends
  }

  #reportFull(address: string): void {
    const detail = `${this.options.maxPendingSends} messages are under way already; this one is lost`
    this.#report(address, 'not-sent', detail)
  }

  /** Returns the message as a datagram, or `undefined` if it cannot be sent. */
  #encode(address: string, message: Message): Uint8Array | undefined {
    try {
      const encoded = this.codec.encode(message)
      const datagram = typeof encoded === 'string' ? Buffer.from(encoded) : encoded
      const allowed = Math.min(this.options.maxDatagramBytes, this.codec.maxMessageBytes)
      if (datagram.length <= allowed) return datagram
      this.#report(address, 'oversized', `a message of ${datagram.length} bytes is not sent; ${allowed} are allowed`)
    } catch (cause) {
      this.#report(address, 'not-sent', messageOf(cause))
    }
    return undefined
  }

  /** Returns whether the system accepted the datagram. It may still find out later that it cannot send it. */
  #sendTo(outgoing: Outgoing, attempt = 1): boolean {
    const { socket, ip, port, address, datagram } = outgoing
    const target = asReached(ip, this.#reach)
    if (!this.#isOpen) {
      this.#sent(address, null)
      return false
    }
    if (target === undefined) {
      this.#sent(address, new Error(`a socket bound to ${this.socket.address().address} does not reach ${ip}`))
      return false
    }
    try {
      socket.send(datagram, port, target, (error: NodeJS.ErrnoException | null) => {
        // Bun fails a send with the refusal of an earlier datagram, whatever its address was. This one has not left yet.
        if (error?.code === 'ECONNREFUSED' && attempt < maxSendAttempts) this.#sendTo(outgoing, attempt + 1)
        else this.#sent(address, error)
      })
      return true
    } catch (error) {
      this.#sent(address, error as Error)
      return false
    }
  }

  #sent(address: string, error: NodeJS.ErrnoException | null): void {
    this.#pendingSends.end()
    if (error === null || !this.#isOpen) return
    const kind = error.code === 'EMSGSIZE' ? 'oversized' : isOutOfResources(error) ? 'not-sent' : 'unreachable'
    this.#report(address, kind, error.message)
  }

  #report(address: string, kind: TransportProblem['kind'], detail: string, outbound = true, refused = false): void {
    this.streams.report({ kind, address, outbound, refused, detail })
  }
}
