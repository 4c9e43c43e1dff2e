import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { isObservable, type Observable, of, Subscription } from 'rxjs'
import { BindError, ConfigError } from '../../../lib/errors.js'
import { type PeerCertificate, readCertificate, readCredentials, type TlsCredentials } from './certificates.js'
import { remoteOf } from './inbound-limits.js'

/** An encrypted connection. The caller checks the certificate. */
export interface Secured {
  readonly stream: TLSSocket
  readonly certificate: PeerCertificate
}

const securedOf = (stream: TLSSocket): Secured => ({ stream, certificate: readCertificate(stream) })

const handshakeError = (why = 'the other side ended the TLS handshake'): Error =>
  new Error(`${why} (does that node use certificates of the same authority?)`)

/** The same for a TLS socket and the TCP socket below it. Node offers no other way from one to the other. */
const idOf = (socket: Socket): string => `${socket.localAddress} ${remoteOf(socket)}`

/** `readCertificate` checks the certificates of the clients. */
const serverOptions = { requestCert: true, rejectUnauthorized: false }

/** The credentials of a port, and both sides of its TLS handshakes. */
export class Tls {
  /** It does not listen itself. */
  readonly #server = createServer(serverOptions)
  readonly #accepting = new Map<string, { readonly tcp: Socket; readonly resolve: (stream: TLSSocket) => void }>()
  #own: ReturnType<typeof readCredentials> | undefined
  #opening: Promise<void> | undefined
  readonly #subscription = new Subscription()

  /** Throws a `ConfigError` for invalid credentials, unless they come from a stream. */
  constructor(private readonly credentials: TlsCredentials | Observable<TlsCredentials>) {
    if (!isObservable(credentials)) readCredentials(credentials)
    this.#server.on('tlsClientError', (_, stream) => stream.destroy())
    this.#server.on('secureConnection', (stream) => {
      const accepting = this.#accepting.get(idOf(stream))
      this.#accepting.delete(idOf(stream))
      if (accepting === undefined) stream.destroy()
      else accepting.resolve(stream)
    })
  }

  /** Why this node's own certificate is not valid now. */
  get ownFault(): string | undefined {
    return this.#own?.dateFault()
  }

  /**
   * Resolves with the first credentials, and follows later ones. Rejects if the first are not valid, or at `close`.
   *
   * @param changed Called for each later value. With a fault, the credentials from before stay in use.
   */
  open(changed: (fault?: string) => void): Promise<void> {
    return (this.#opening ??= new Promise((resolve, reject) => {
      const fail = (cause: ConfigError): void => (this.#own === undefined ? reject(cause) : changed(cause.message))
      const supplied$ = isObservable(this.credentials) ? this.credentials : of(this.credentials)
      const following = supplied$.subscribe({
        next: (credentials) => {
          const isRenewal = this.#own !== undefined
          try {
            this.#own = readCredentials(credentials)
            this.#server.setSecureContext(this.#own.options)
            if (isRenewal) changed()
            resolve()
          } catch (cause) {
            fail(cause instanceof ConfigError ? cause : new ConfigError('option "tls" emitted an unreadable value'))
          }
        },
        // The stream's error may quote the private key.
        error: () => fail(new ConfigError('option "tls" is a stream that failed: catch errors in it and continue')),
        complete: () => reject(new ConfigError('option "tls" is a stream without credentials')),
      })
      this.#subscription.add(following)
      this.#subscription.add(() => reject(new BindError('closed before the option "tls" emitted credentials')))
    }))
  }

  /** Makes the server's handshake. The limits for unproven connections end one that takes too long. */
  accept(tcp: Socket): Promise<Secured> {
    const id = idOf(tcp)
    return new Promise<TLSSocket>((resolve, reject) => {
      this.#accepting.set(id, { tcp, resolve })
      tcp.once('close', () => this.#accepting.delete(id) && reject(handshakeError('the TLS handshake failed')))
      this.#server.emit('connection', tcp)
    }).then(securedOf)
  }

  /** Makes the server's handshake in a tunnel. That has no addresses for `idOf`, so it gets a server of its own. */
  acceptTunnel(tunnel: Duplex): Promise<Secured> {
    return new Promise((resolve, reject) => {
      createServer({ ...serverOptions, ...this.#own?.options })
        .on('secureConnection', (stream) => resolve(securedOf(stream)))
        .on('tlsClientError', ({ message }) => reject(handshakeError(message)))
        .emit('connection', tunnel)
    })
  }

  /** Makes the client's handshake. The caller limits its time, and destroys the socket if it fails. */
  async connect(socket: Duplex): Promise<Secured> {
    // Without a context of its own, Node would trust the public authorities.
    if (this.#own === undefined) throw new Error('the option "tls" has not emitted credentials yet')
    // The name of the peer is checked with each of its messages: addresses may change, names may not.
    const checks = { rejectUnauthorized: false, checkServerIdentity: () => undefined }
    const stream = connect({ socket, secureContext: this.#own.context, ...checks })
    await new Promise((resolve, reject) => {
      stream.on('error', ({ message }: Error) => reject(handshakeError(message)))
      stream.once('close', () => reject(handshakeError())).once('secureConnect', resolve)
    })
    return securedOf(stream)
  }

  /** Ends the server's handshakes, and stops following the credentials. */
  close(): void {
    for (const { tcp } of this.#accepting.values()) tcp.destroy()
    this.#accepting.clear()
    try {
      this.#subscription.unsubscribe()
    } catch {
      // The teardown of the application's stream has thrown. The port must close all the same.
    }
  }
}
