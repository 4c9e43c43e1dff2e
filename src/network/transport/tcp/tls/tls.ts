import { isObservable, type Observable, of, type Subscription } from 'rxjs'
import { X509Certificate } from 'node:crypto'
import type { SecureContextOptions, TLSSocket } from 'node:tls'
import { ConfigError } from '../../../../lib/errors.js'
import { dateCheckOf } from './certificate.js'
import { secureOptions, type TlsCredentials } from './credentials.js'
import { TlsClient } from './tls-client.js'
import { TlsServer } from './tls-server.js'

/** What a transport does when its credentials change. */
export interface TlsOwner {
  /** New connections use the new credentials. */
  readonly renewed: () => void
  /** The credentials from before stay in use. */
  readonly notRenewed: (why: string) => void
}

/** The credentials of a transport, and both sides of its TLS connections. */
export class Tls {
  #client: TlsClient | undefined
  readonly #servers: TlsServer[] = []
  #options: SecureContextOptions | undefined
  #checkDates: (() => string | undefined) | undefined
  #subscription: Subscription | undefined

  constructor(private readonly credentials: TlsCredentials | Observable<TlsCredentials>) {
    if (!isObservable(credentials)) this.#options = secureOptions(credentials)
  }

  /** The client's side. Available after `open` has resolved. */
  get client(): TlsClient {
    if (this.#client === undefined)
      throw new ConfigError('option "tls" is a stream that has not emitted credentials yet')
    return this.#client
  }

  /** Why this node's own certificate is not valid now. */
  get ownFault(): string | undefined {
    return this.#checkDates?.()
  }

  /** Resolves with the first credentials, and follows later ones. Rejects with a `ConfigError` if the first are not valid. */
  open({ renewed, notRenewed }: TlsOwner): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (cause: ConfigError): void => {
        if (this.#client === undefined) reject(cause)
        else notRenewed(cause.message)
      }
      const supplied$ = isObservable(this.credentials) ? this.credentials : of(this.credentials)
      this.#subscription = supplied$.subscribe({
        next: (credentials) => {
          try {
            if (this.#use(secureOptions(credentials))) renewed()
            resolve()
          } catch (cause) {
            fail(cause as ConfigError)
          }
        },
        // What the stream threw may quote the private key.
        error: () => fail(new ConfigError('option "tls" is a stream that failed: catch errors in it and continue')),
        complete: () => {
          if (this.#client === undefined) fail(new ConfigError('option "tls" is a stream without credentials'))
        },
      })
    })
  }

  /** Makes the server's side for one port. To be called after `open`. */
  serve(
    handshakeTimeoutMs: number,
    secured: (socket: TLSSocket) => void,
    failed: (error: Error, socket: TLSSocket) => void,
  ): TlsServer {
    const server = new TlsServer(this.#options ?? {}, handshakeTimeoutMs, secured, failed)
    this.#servers.push(server)
    return server
  }

  close(): void {
    this.#subscription?.unsubscribe()
  }

  /** Returns whether this is a renewal. */
  #use(options: SecureContextOptions): boolean {
    const isRenewal = this.#client !== undefined
    this.#options = options
    this.#checkDates = dateCheckOf(new X509Certificate(options.cert as string))
    if (this.#client === undefined) this.#client = new TlsClient(options)
    else this.#client.renew(options)
    for (const server of this.#servers) server.renew(options)
    return isRenewal
  }
}
