import { type Observable, Subject } from 'rxjs'
import { type Address, formatAddress, isAddress } from '../../../core/lib/address.js'
import type { Message } from '../../../core/state/messages/message.js'
import { BindError } from '../../../lib/errors.js'
import type { Overrides } from '../../../lib/arguments.js'
import type { Received, Route, Sessions, Transport, TransportProblem } from '../transport.js'
import { isBinary } from './frame.js'
import { GossipConnection, maxLineBytes } from './gossip-connection.js'
import { completeNssocketOptions, type NssocketTransportOptions } from './options.js'
import { Pool } from './pool.js'
import type { TlsCredentials } from './certificates.js'
import { Tls } from './tls.js'
import { type Protocol, TcpPort } from './tcp-port.js'

/** Encrypts connections with TLS 1.3. Both sides present certificates. */
export interface TlsOption {
  /** The certificate of this node; an Observable renews it while the node runs. See `docs/guides/security.md`. */
  readonly tls?: TlsCredentials | Observable<TlsCredentials> | undefined
}

/**
 * A transport over TCP, in which nssocket carries each message as one line. Opens nothing before `listen`.
 *
 * `received$` and `problems$` are hot, replay nothing, never error and complete at the end of `close`. An invalid
 * message appears on `received$` as well. A subscriber can answer it synchronously, and then its connection closes.
 *
 * @example
 * const transport = nssocketTransport({ idleTimeoutMs: 30_000 })
 * transport.received$.subscribe(({ from, content }) => console.log(from, content))
 * await transport.listen(sessions, { host: '127.0.0.1', port: 0 })
 */
export const nssocketTransport = (options: Overrides<NssocketTransportOptions> & TlsOption = {}): Transport => {
  const settings = completeNssocketOptions(options)
  return new NssocketTransport(settings, options.tls === undefined ? undefined : new Tls(options.tls))
}

class NssocketTransport implements Transport {
  readonly #received = new Subject<Received>()
  readonly #problems = new Subject<TransportProblem>()
  readonly #port: TcpPort
  /** Exists from the call of `listen` on, unless that fails. */
  #pool: Pool | undefined
  #closing: Promise<void> | undefined

  readonly isProtected: boolean
  readonly received$ = this.#received.asObservable()
  readonly problems$ = this.#problems.asObservable()

  constructor(options: NssocketTransportOptions, tls: Tls | undefined) {
    // Some problems occur inside `send`. A subscriber that sends at each problem would recurse, so they wait for a later turn.
    this.#port = new TcpPort(options, (problem) => void setImmediate(() => this.#problems.next(problem)), tls)
    this.isProtected = this.#port.tls !== undefined
  }

  // Arrow functions, so that a wrapper can copy them from the transport.
  readonly listen = async (sessions: Sessions, bind: Address): Promise<Address> => {
    const refusal = this.#bindFault(bind)
    if (refusal !== undefined) throw new BindError(`cannot listen on ${formatAddress(bind)}: ${refusal}`)
    const stopServing = this.#port.serve(this.#gossip(sessions))
    this.#pool = new Pool(this.#port, sessions, (one) => this.#received.next(one))
    try {
      return await this.#port.listen(bind)
    } catch (error) {
      stopServing()
      this.#pool = undefined
      throw error
    }
  }

  readonly send = (to: Address, message: Message, route: Route = 'any'): void => {
    if (this.#closing !== undefined) return
    if (this.#pool !== undefined) return this.#pool.send(to, message, route)
    const detail = 'sent before listening'
    this.#port.report({ kind: 'unreachable', address: formatAddress(to), outbound: true, refused: false, detail })
  }

  readonly prefetch = (host: string): void => this.#port.names.prefetch(host)

  readonly resolve = (host: string): Promise<readonly string[]> => this.#port.names.resolve(host)

  readonly close = (flushMs = this.#port.options.flushMs): Promise<void> => (this.#closing ??= this.#close(flushMs))

  /** Gossip takes every line that no other protocol claims, so that the node reports the invalid ones. */
  #gossip(sessions: Sessions): Protocol {
    return {
      maxFirstFrameBytes: maxLineBytes(sessions),
      matches: (frame) => !isBinary(frame),
      accept: (connection) => ({
        ...new GossipConnection(connection, sessions, (one) => this.#received.next(one)).handler,
        idleTimeoutMs: this.#port.options.inboundIdleTimeoutMs,
      }),
    }
  }

  async #close(flushMs: number): Promise<void> {
    await this.#port.close(flushMs)
    await new Promise((resolve) => setImmediate(resolve)) // after the pending problems
    this.#received.complete()
    this.#problems.complete()
  }

  #bindFault(bind: Address): string | undefined {
    if (this.#closing !== undefined) return 'this transport was closed; make a new one'
    if (this.#pool !== undefined) return 'this transport listens already; make another one'
    return isAddress(bind) ? undefined : 'no host with a port from 0 to 65535'
  }
}
