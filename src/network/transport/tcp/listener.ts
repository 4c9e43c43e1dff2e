import { createServer, type AddressInfo, type Socket } from 'node:net'
import { type Address, formatAddress } from '../../../core/lib/address.js'
import { BindError } from '../../../lib/errors.js'
import { bindError } from '../../../lib/ports.js'
import type { TransportProblem } from '../transport.js'
import type { ConnectionContext, Established } from './connection.js'
import { ignoreError } from './dial.js'
import { remoteOf } from './inbound-limits.js'
import type { Tls } from './tls/tls.js'

/** The TCP server. It passes on each accepted socket, after the TLS handshake if the node has certificates. */
export class Listener {
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket))
  /** The bound address. Rejects with a `BindError`. */
  readonly bound: Promise<Address>
  #isClosed = false

  constructor(
    bind: Address,
    private readonly context: ConnectionContext,
    private readonly tls: Tls | undefined,
    private readonly accepted: (socket: Established) => void,
  ) {
    this.bound = this.#listen(bind)
  }

  /** Stops listening. Resolves when the port is free, or after `waitMs` if the system is still binding it. */
  async close(waitMs: number): Promise<void> {
    this.#isClosed = true
    this.#server.unref()
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<void>((resolve) => (timer = setTimeout(resolve, waitMs)))
    // A server that is closed while it resolves its host name still starts to listen.
    await Promise.race([this.bound, timeout]).catch(() => undefined)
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
        if (!this.#isClosed) return resolve({ host: bind.host, port: (this.#server.address() as AddressInfo).port })
        this.#server.close()
        reject(new BindError(`closed before ${formatAddress(bind)} was bound; make a new transport to listen again`))
      })
      // Without `exclusive`, the workers of node:cluster would share the port.
      this.#server.listen({ host: bind.host, port: bind.port, exclusive: true })
    })
  }

  #accept(tcp: Socket): void {
    const { tls } = this
    const remote = remoteOf(tcp)
    this.context.limits.add(tcp.on('error', ignoreError))
    if (tls === undefined) return this.accepted({ tcp, stream: tcp, remote })
    tls.accept(tcp).then(
      (secured) => this.accepted({ tcp, remote, ...secured }),
      (cause: unknown) => {
        tcp.destroy()
        this.#report(remote, 'socket-error', (cause as Error).message)
      },
    )
    // A client that refuses this node's certificate only closes the connection.
    if (tls.ownFault !== undefined) this.#report(remote, 'credentials', `on this node ${tls.ownFault}`)
  }

  #report(address: string, kind: TransportProblem['kind'], detail: string): void {
    this.context.report({ kind, address, outbound: false, refused: false, detail })
  }
}
