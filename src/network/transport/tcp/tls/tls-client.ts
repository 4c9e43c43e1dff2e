import { type Either, left, right } from 'fp-ts/lib/Either.js'
import type { Socket } from 'node:net'
import { connect, createSecureContext, type SecureContextOptions, type TLSSocket } from 'node:tls'
import { setIoTimeout } from '../../io-timeout.js'
import { type PeerCertificate, readCertificate } from './certificate.js'

/** A connection that is encrypted, and who is at the other end. */
export interface Secured {
  readonly socket: TLSSocket
  readonly certificate: PeerCertificate
}

/** The certificate of the server is not accepted. */
export class CertificateError extends Error {}

/** The machine accepted the connection, but its process did not answer. The process may only be paused. */
export class HandshakeTimeout extends Error {}

/** Makes the client's side of TLS connections out of connected sockets. */
export class TlsClient {
  // Shared by all connections, because creating it takes longer than a handshake.
  #context

  constructor(options: SecureContextOptions) {
    this.#context = createSecureContext(options)
  }

  /** Connections from now on use these credentials. */
  renew(options: SecureContextOptions): void {
    this.#context = createSecureContext(options)
  }

  /** Encrypts a connection, and checks the certificate of the server; never rejects. `signal` gives up at once. */
  secure(socket: Socket, timeoutMs: number, signal: AbortSignal): Promise<Either<Error, Secured>> {
    return new Promise((done) => {
      // The name of the peer is checked with each of its messages: addresses may change, names may not.
      const checks = { rejectUnauthorized: false, checkServerIdentity: () => undefined }
      const secured = connect({ socket, secureContext: this.#context, ...checks })
      const cancelTimeout = setIoTimeout(timeoutMs, () =>
        fail(new HandshakeTimeout(`no TLS handshake in ${timeoutMs} ms`)),
      )
      const settle = (result: Either<Error, Secured>): void => {
        cancelTimeout()
        signal.removeEventListener('abort', abort)
        done(result)
      }
      const fail = (cause: Error): void => {
        secured.destroy()
        settle(left(cause))
      }
      const abort = (): void => fail(new Error('given up'))
      signal.addEventListener('abort', abort)
      secured.on('error', (cause: Error) => fail(new Error(`${cause.message}; does that node use certificates?`)))
      secured.once('close', () =>
        fail(new Error('the other side ended the TLS handshake; does that node use certificates?')),
      )
      secured.once('secureConnect', () => {
        const certificate = readCertificate(secured)
        if (certificate.fault === undefined) settle(right({ socket: secured, certificate }))
        else fail(new CertificateError(certificate.fault))
      })
      if (signal.aborted) abort()
    })
  }
}
