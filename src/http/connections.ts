import type { IncomingMessage, Server as HttpServer, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { ignoreElements, interval, type Observable, tap } from 'rxjs'
import { hasMethod } from '../lib/arguments.js'

const sweepIntervalMs = 100
/** A client that has just connected gets this long to begin its request. */
const firstRequestMs = 1000

/** `instanceof` would load `node:http` into every process. */
export const isHttpServer = (value: unknown): value is HttpServer => hasMethod(value, 'closeAllConnections')

/**
 * Lets an HTTP server finish. Its `close` waits for all connections, and three kinds would stay: one that is kept alive after a
 * running request, a spare one that a browser has opened, and an endless stream of server-sent events.
 */
export class HttpConnections {
  /** Each open connection, and its latest response. */
  readonly #open = new Map<Socket, ServerResponse | undefined>()
  #keepsAlive = true

  /** Returns `undefined` for anything but a server for HTTP/1. */
  static of(server: unknown): HttpConnections | undefined {
    return isHttpServer(server) ? new HttpConnections(server) : undefined
  }

  private constructor(private readonly server: HttpServer) {
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
      this.#open.set(socket, undefined)
      socket.once('close', () => this.#open.delete(socket))
    })
    server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
      if (this.#open.has(socket)) this.#open.set(socket, response)
      if (!this.#keepsAlive) response.setHeader('Connection', 'close')
    })
    // `close` calls this, too. Node takes a connection for idle once its response has ended, and would cut off the unsent rest.
    const closeIdleConnections = server.closeIdleConnections.bind(server)
    server.closeIdleConnections = () => {
      if (![...this.#open.values()].some(isStillSending)) closeIdleConnections()
    }
  }

  /** Tells each client with its next response not to use the connection again. Closing it unannounced could cut off a request. */
  endKeepAlive(): void {
    this.#keepsAlive = false
    for (const response of this.#open.values()) {
      if (response?.headersSent === false) response.setHeader('Connection', 'close')
    }
  }

  /** Closes the connections that would stay, while it has a subscriber. Running requests go on. */
  finish$(eventStreamGraceMs: number): Observable<never> {
    const startMs = performance.now()
    const sweep = (): void => {
      const passedMs = performance.now() - startMs
      // While the server still listens, a silent connection may be a new one.
      if (this.server.listening) return
      this.server.closeIdleConnections()
      for (const [socket, response] of this.#open) {
        const isSpare = socket.bytesRead === 0 && passedMs >= firstRequestMs
        if (isSpare || (passedMs >= eventStreamGraceMs && isEventStream(response))) socket.destroy()
      }
    }
    return interval(sweepIntervalMs).pipe(tap(sweep), ignoreElements())
  }

  destroy(): void {
    for (const socket of this.#open.keys()) socket.destroy()
    this.server.closeAllConnections()
  }
}

const isStillSending = (response: ServerResponse | undefined): boolean =>
  response?.writableEnded === true && !response.writableFinished

/** `getHeader` does not know the headers that were passed to `writeHead`, so this reads what was sent. */
const isEventStream = (response: ServerResponse | undefined): boolean =>
  /^content-type: text\/event-stream/im.test((response as { _header?: string | null } | undefined)?._header ?? '')
