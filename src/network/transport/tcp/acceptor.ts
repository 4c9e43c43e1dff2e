import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { type Address, formatAddress, hostOf } from '../../../core/lib/address.js'
import { BindError } from '../../../lib/errors.js'
import type { TransportProblem } from '../transport.js'
import { bindError } from '../../../lib/ports.js'
import type { Context } from './context.js'
import { Inbound } from './inbound.js'
import { remoteOf } from './remote.js'
import { readCertificate } from './tls/certificate.js'
import type { TlsServer } from './tls/tls-server.js'

/** The TCP server. It limits the number of inbound connections. */
export class Acceptor {
  readonly #context: Context
  readonly #server: Server
  /** The bound address. Rejects with a `BindError`. */
  readonly bound: Promise<Address>
  readonly #tls: TlsServer | undefined
  /** How many connections are open from each host. */
  readonly #byHost = new Map<string, number>()
  #connections = 0
  #closed = false

  constructor(context: Context, bind: Address) {
    this.#context = context
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket))
    this.#tls = context.tls?.serve(
      context.options.connectTimeoutMs,
      (socket) => new Inbound(socket, remoteOf(socket), context, readCertificate(socket)),
      (error, socket) => {
        this.#report(remoteOf(socket), 'socket-error', `${error.message}; does that node use certificates?`)
        socket.destroy()
      },
    )
    this.bound = this.#listen(bind)
  }

  /** Stops listening. Resolves when the port is free, or after `waitMs` if the system is still binding it. */
  async close(waitMs: number): Promise<void> {
    this.#closed = true
    this.#server.unref()
    let timer: NodeJS.Timeout | undefined
    const enough = new Promise<void>((resolve) => (timer = setTimeout(resolve, waitMs)))
    // A server that is closed while it resolves its host name still starts to listen.
    await Promise.race([this.bound, enough]).catch(() => undefined)
    clearTimeout(timer)
    if (this.#server.listening) await new Promise((resolve) => this.#server.close(resolve))
  }

  #listen(bind: Address): Promise<Address> {
    return new Promise((resolve, reject) => {
      this.#server.on('error', (error) => {
        reject(bindError(bind, error))
        if (this.#server.listening) this.#report(formatAddress(bind), 'socket-error', error.message)
      })
      this.#server.on('listening', () => {
        if (!this.#closed) {
          resolve({ host: bind.host, port: (this.#server.address() as AddressInfo).port })
          return
        }
        this.#server.close()
        reject(new BindError(`closed before ${formatAddress(bind)} was bound; make a new transport to listen again`))
      })
      // Without `exclusive`, the workers of node:cluster would share the port.
      this.#server.listen({ host: bind.host, port: bind.port, exclusive: true })
    })
  }

  /** A connection from that host was closed. */
  #left(host: string): void {
    this.#connections -= 1
    const left = (this.#byHost.get(host) ?? 0) - 1
    if (left > 0) this.#byHost.set(host, left)
    else this.#byHost.delete(host)
  }

  #accept(socket: Socket): void {
    const from = remoteOf(socket)
    const host = hostOf(from)
    const { maxInboundConnections } = this.#context.options
    const fromHost = this.#byHost.get(host) ?? 0
    if (this.#connections >= maxInboundConnections) {
      this.#refuse(socket, from, `${this.#connections} connections are open already`)
    } else if (fromHost >= Math.ceil(maxInboundConnections / 2)) {
      this.#refuse(socket, from, `${fromHost} connections from that host are open already`)
    } else {
      this.#connections += 1
      this.#byHost.set(host, fromHost + 1)
      // Counted until the socket closes: a TLS handshake that does not end needs a socket, too.
      socket.once('close', () => this.#left(host))
      if (this.#tls === undefined) new Inbound(socket, from, this.#context)
      else this.#tls.accept(socket)
      // A client that refuses this node's certificate only closes the connection.
      const ownFault = this.#context.tls?.ownFault
      if (ownFault !== undefined) this.#report(from, 'credentials', `on this node ${ownFault}`)
    }
  }

  #refuse(socket: Socket, from: string, why: string): void {
    socket.on('error', () => undefined)
    socket.destroy()
    this.#report(from, 'too-many-connections', why)
  }

  #report(address: string, kind: TransportProblem['kind'], detail: string): void {
    this.#context.streams.report({ kind, address, outbound: false, refused: false, detail })
  }
}
