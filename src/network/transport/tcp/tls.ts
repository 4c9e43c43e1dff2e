import { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import {
  connect,
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls'
import { isObservable, type Observable, of, Subscription } from 'rxjs'
import { BindError, ConfigError } from '../../../lib/errors.js'
import { setIoTimeout } from './timeouts.js'
import { remoteOf } from './inbound-limits.js'
import {
  dateCheckOf,
  type PeerCertificate,
  readCertificate,
  secureOptions,
  type TlsCredentials,
} from './certificates.js'

/** An encrypted connection. The caller checks the certificate. */
export interface Secured {
  readonly stream: TLSSocket
  readonly certificate: PeerCertificate
}

/** What a port does when its credentials change. */
export interface RenewalEvents {
  /** New connections use the new credentials. */
  readonly renewed: () => void
  /** The credentials from before stay in use. */
  readonly notRenewed: (why: string) => void
}

/** The machine accepted the connection, but its process did not answer. The process may only be paused. */
export class HandshakeTimeout extends Error {}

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
  /** Shared by all outbound connections, because creating it takes longer than a handshake. */
  #clientContext: SecureContext | undefined
  #options: SecureContextOptions | undefined
  #checkDates: (() => string | undefined) | undefined
  #opening: Promise<void> | undefined
  readonly #subscription = new Subscription()

  /** Throws a `ConfigError` for invalid credentials, unless they come from a stream. */
  constructor(private readonly credentials: TlsCredentials | Observable<TlsCredentials>) {
    if (!isObservable(credentials)) secureOptions(credentials)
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
    return this.#checkDates?.()
  }

  /** Resolves with the first credentials, and follows later ones. Rejects if the first are not valid, or at `close`. */
  open({ renewed, notRenewed }: RenewalEvents): Promise<void> {
    return (this.#opening ??= new Promise((resolve, reject) => {
      const fail = (cause: ConfigError): void => {
        if (this.#clientContext === undefined) reject(cause)
        else notRenewed(cause.message)
      }
      const supplied$ = isObservable(this.credentials) ? this.credentials : of(this.credentials)
      const following = supplied$.subscribe({
        next: (credentials) => {
          try {
            if (this.#use(secureOptions(credentials))) renewed()
            resolve()
          } catch (cause) {
            fail(
              cause instanceof ConfigError
                ? cause
                : new ConfigError('option "tls" emitted a value that cannot be read'),
            )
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
  async accept(tcp: Socket): Promise<Secured> {
    const id = idOf(tcp)
    const stream = await new Promise<TLSSocket>((resolve, reject) => {
      this.#accepting.set(id, { tcp, resolve })
      tcp.once('close', () => {
        if (this.#accepting.delete(id)) reject(handshakeError('the TLS handshake failed'))
      })
      this.#server.emit('connection', tcp)
    })
    return { stream, certificate: readCertificate(stream) }
  }

  /** Makes the server's handshake in a tunnel. That has no addresses for `idOf`, so it gets a server of its own. */
  acceptTunnel(tunnel: Duplex): Promise<Secured> {
    return new Promise((resolve, reject) => {
      createServer({ ...serverOptions, ...this.#options })
        .on('secureConnection', (stream) => resolve({ stream, certificate: readCertificate(stream) }))
        .on('tlsClientError', ({ message }) => reject(handshakeError(message)))
        .emit('connection', tunnel)
    })
  }

  /** Makes the client's handshake. If it rejects, the caller destroys the socket. */
  async connect(tcp: Duplex, timeoutMs: number): Promise<Secured> {
    // Without a context of its own, Node would trust the public authorities.
    if (this.#clientContext === undefined) throw new Error('the option "tls" has not emitted credentials yet')
    // The name of the peer is checked with each of its messages: addresses may change, names may not.
    const checks = { rejectUnauthorized: false, checkServerIdentity: () => undefined }
    const stream = connect({ socket: tcp, secureContext: this.#clientContext, ...checks })
    const cancelTimeout = setIoTimeout(timeoutMs, () =>
      stream.destroy(new HandshakeTimeout(`no TLS handshake in ${timeoutMs} ms`)),
    )
    await new Promise((resolve, reject) => {
      stream.on('error', (cause: Error) =>
        reject(cause instanceof HandshakeTimeout ? cause : handshakeError(cause.message)),
      )
      stream.once('close', () => reject(handshakeError())).once('secureConnect', resolve)
    }).finally(cancelTimeout)
    return { stream, certificate: readCertificate(stream) }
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

  /** Returns whether this is a renewal. */
  #use(options: SecureContextOptions): boolean {
    const isRenewal = this.#clientContext !== undefined
    this.#checkDates = dateCheckOf(new X509Certificate(options.cert as string))
    this.#options = options
    this.#clientContext = createSecureContext(options)
    this.#server.setSecureContext(options)
    return isRenewal
  }
}
