import type { Socket } from 'node:net'
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls'

/** Makes the server's side of TLS connections out of accepted sockets. It does not listen itself. */
export class TlsServer {
  readonly #server: Server

  constructor(
    options: SecureContextOptions,
    handshakeTimeout: number,
    secured: (socket: TLSSocket) => void,
    failed: (error: Error, socket: TLSSocket) => void,
  ) {
    // The certificate of the client is checked by `readCertificate`.
    this.#server = createServer({ ...options, requestCert: true, rejectUnauthorized: false, handshakeTimeout })
    this.#server.on('secureConnection', secured)
    this.#server.on('tlsClientError', failed)
  }

  accept(socket: Socket): void {
    this.#server.emit('connection', socket)
  }

  /** Connections from now on use these credentials. */
  renew(options: SecureContextOptions): void {
    this.#server.setSecureContext(options)
  }
}
