import type { Observable } from 'rxjs'
import { type Address, formatAddress, isAddress } from '../../../core/lib/address.js'
import type { Message } from '../../../core/protocol/message.js'
import { BindError } from '../../../lib/errors.js'
import type { Overrides } from '../../../lib/options.js'
import { HostNames } from '../host-names.js'
import { TransportStreams } from '../transport-streams.js'
import type { Codec, Route, Transport } from '../transport.js'
import { Acceptor } from './acceptor.js'
import { OpenConnections } from './open-connections.js'
import { completeNssocketOptions, type NssocketTransportOptions } from './options.js'
import { Pool } from './pool.js'
import type { TlsCredentials } from './tls/credentials.js'
import { Tls, type TlsOwner } from './tls/tls.js'
import { Watchdog } from './watchdog.js'

/** Encrypts connections with TLS 1.3. Both sides present certificates. */
export interface TlsOption {
  /** The certificate of this node; an Observable renews it while the node runs. See `docs/security.md`. */
  readonly tls?: TlsCredentials | Observable<TlsCredentials> | undefined
}

/**
 * A transport over TCP, each message one line in an nssocket frame. Opens nothing before `listen`.
 *
 * `received$` and `problems$` are hot, replay nothing, never error and complete at the end of `close`. An invalid
 * message appears on `received$` as well. A subscriber can answer it synchronously, and then its connection closes.
 *
 * @example
 * const transport = nssocketTransport({ idleTimeoutMs: 30_000 })
 * transport.received$.subscribe(({ from, content }) => console.log(from, content))
 * await transport.listen(codec, { host: '127.0.0.1', port: 0 })
 */
export const nssocketTransport = (options: Overrides<NssocketTransportOptions> & TlsOption = {}): Transport => {
  const tls = (options as TlsOption | null)?.tls
  const others = tls === undefined ? options : { ...options, tls: undefined }
  return new NssocketTransport(completeNssocketOptions(others), tls === undefined ? undefined : new Tls(tls))
}

/** The certificates of a transport, if it has any. `grapevine-rx/messages` uses them for its own connections. */
export const tlsOf = (transport: Transport): Tls | undefined => NssocketTransport.tlsOf(transport)

class NssocketTransport implements Transport {
  readonly #options: NssocketTransportOptions
  readonly #streams = new TransportStreams()
  readonly #open = new OpenConnections()
  readonly #names: HostNames
  readonly #tls: Tls | undefined
  #isListening = false
  #node: { readonly acceptor: Acceptor; readonly pool: Pool } | undefined
  #closing: Promise<void> | undefined

  readonly isProtected: boolean
  readonly received$ = this.#streams.received$
  readonly problems$ = this.#streams.problems$

  constructor(options: NssocketTransportOptions, tls: Tls | undefined) {
    this.#options = options
    this.#tls = tls
    this.isProtected = tls !== undefined
    const { lookup, connectTimeoutMs } = options
    this.#names = new HostNames({ lookup, lookupCacheMs: 0, lookupTimeoutMs: connectTimeoutMs })
  }

  static tlsOf(transport: Transport): Tls | undefined {
    return #tls in transport ? transport.#tls : undefined
  }

  // Arrow functions, so that a wrapper can copy them from the transport.
  readonly listen = async (codec: Codec, bind: Address): Promise<Address> => {
    const refusal = this.#bindFault(bind)
    if (refusal !== undefined) throw new BindError(`cannot listen on ${formatAddress(bind)}: ${refusal}`)
    this.#isListening = true
    try {
      if (this.#tls !== undefined) await this.#tls.open(this.#tlsOwner)
      return await this.#listen(codec, bind)
    } catch (error) {
      this.#isListening = false
      throw error
    }
  }

  async #listen(codec: Codec, bind: Address): Promise<Address> {
    if (this.#closing !== undefined) throw new BindError(`closed before ${formatAddress(bind)} was bound`)
    const context = {
      codec,
      options: this.#options,
      names: this.#names,
      streams: this.#streams,
      open: this.#open,
      watchdog: new Watchdog(this.#open),
      tls: this.#tls,
    }
    const acceptor = new Acceptor(context, bind)
    this.#node = { acceptor, pool: new Pool(context) }
    try {
      return await acceptor.bound
    } catch (error) {
      this.#node = undefined
      throw error
    }
  }

  readonly send = (to: Address, message: Message, route: Route = 'any'): void => {
    if (this.#closing !== undefined) return
    if (this.#node !== undefined) return this.#node.pool.send(to, message, route)
    const detail = 'sent before listening'
    this.#streams.report({ kind: 'unreachable', address: formatAddress(to), outbound: true, refused: false, detail })
  }

  readonly prefetch = (host: string): void => this.#names.prefetch(host)

  readonly close = (flushMs: number = this.#options.flushMs): Promise<void> => (this.#closing ??= this.#close(flushMs))

  readonly #tlsOwner: TlsOwner = {
    // A connection keeps the credentials that it began with: the next message to each peer makes a new one.
    renewed: () => {
      for (const end of [...this.#open]) end.end('listening')
    },
    notRenewed: (detail) => {
      this.#streams.report({ kind: 'credentials', address: 'tls', outbound: true, refused: false, detail })
    },
  }

  async #close(flushMs: number): Promise<void> {
    this.#tls?.close()
    await Promise.all([this.#node?.acceptor.close(flushMs), this.#open.close(flushMs)])
    this.#names.close()
    await this.#streams.complete()
  }

  #bindFault(bind: Address): string | undefined {
    if (this.#closing !== undefined) return 'this transport was closed; make a new one'
    if (this.#isListening) return 'this transport listens already; make another one'
    return isAddress(bind) ? undefined : 'no host with a port from 0 to 65535'
  }
}
