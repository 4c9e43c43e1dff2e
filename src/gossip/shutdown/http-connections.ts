import type { IncomingMessage, Server as HttpServer, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { ignoreElements, interval, map, type Observable, startWith, takeWhile, tap } from 'rxjs'
import { hasMethod } from '../../lib/arguments.js'

const sweepIntervalMs = 100
/** A client that has just connected gets this long to begin its request. */
const firstRequestMs = 1000
/** How long a response counts as running after its client has gone. Many handlers never end such a response. */
const abandonedGraceMs = 10_000
/** Each cancelled download leaves such a response. With the next sweep, a shutdown waits at most 2 s for it. */
const abandonedGetGraceMs = 2000 - sweepIntervalMs
/** Each one holds its request and the parsed body, and costs its client nothing. */
const maxAbandonedResponses = 1000
const maxNamedRequests = 5

/** `instanceof` would load `node:http` into every process. */
export const isHttpServer = (value: unknown): value is HttpServer => hasMethod(value, 'closeAllConnections')

/**
 * Lets an HTTP server finish. Its `close` waits for all connections, and three kinds would stay: one that is kept alive after a
 * running request, a spare one that a browser has opened, and an endless stream of server-sent events. It does not wait for a
 * handler whose client has gone.
 */
export class HttpConnections {
  /** Each open connection, and its latest response. */
  readonly #open = new Map<Socket, ServerResponse | undefined>()
  /** The responses that lost their connection before they ended, and the timers of their grace periods. */
  readonly #abandoned = new Map<ServerResponse, NodeJS.Timeout>()
  /** The abandoned responses whose grace period has ended during the shutdown. */
  readonly #overdue: ServerResponse[] = []
  #keepsAlive = true

  /** Returns `undefined` for anything but a server for HTTP/1. */
  static of(server: unknown): HttpConnections | undefined {
    return isHttpServer(server) ? new HttpConnections(server) : undefined
  }

  private constructor(private readonly server: HttpServer) {
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
      this.#open.set(socket, undefined)
      socket.once('close', () => this.#forget(socket))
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
        if (isSpare || (passedMs >= eventStreamGraceMs && isResumable(response))) socket.destroy()
      }
    }
    return interval(sweepIntervalMs).pipe(tap(sweep), ignoreElements())
  }

  /** Resolves when no handler is running. It polls, because a response without a connection emits no event at its end. */
  untilAnswered(): Promise<void> {
    const running$ = interval(sweepIntervalMs).pipe(
      startWith(0),
      map(() => this.#responses.some(isRunning)),
    )
    return running$.pipe(takeWhile(Boolean)).forEach(() => undefined)
  }

  /** Closes all connections. If that cuts off requests, `warn` gets a message that names them. */
  cutOff(warn: (message: string) => void): void {
    const running = [...this.#responses, ...this.#overdue.splice(0)].filter(isRunning)
    const unfinished = [...running, ...[...this.#open.values()].filter(isStillSending)]
    for (const socket of this.#open.keys()) socket.destroy()
    this.server.closeAllConnections()
    this.#open.clear()
    this.#abandoned.clear()
    if (unfinished.length === 0) return
    const names = unfinished.slice(0, maxNamedRequests).map(requestNameOf).join(', ')
    warn(
      `the shutdown has cut off HTTP requests (${unfinished.length} in all): ${names}; end them sooner, or raise "timeoutMs" if their clients still waited`,
    )
  }

  get #responses(): (ServerResponse | undefined)[] {
    return [...this.#open.values(), ...this.#abandoned.keys()]
  }

  #forget(socket: Socket): void {
    const response = this.#open.get(socket)
    this.#open.delete(socket)
    if (!isRunning(response)) return
    const [oldest] = this.#abandoned.keys()
    if (oldest !== undefined && this.#abandoned.size >= maxAbandonedResponses) this.#endGrace(oldest)
    const graceMs = response.req.method === 'GET' ? abandonedGetGraceMs : abandonedGraceMs
    const timer = setTimeout(() => this.#endGrace(response), graceMs).unref()
    this.#abandoned.set(response, timer)
  }

  /** A GET changes nothing, and each cancelled download leaves one that never ends, so it is not reported. */
  #endGrace(response: ServerResponse): void {
    clearTimeout(this.#abandoned.get(response))
    this.#abandoned.delete(response)
    if (!this.#keepsAlive && response.req.method !== 'GET') this.#overdue.push(response)
  }
}

/** Leaves out the query, which may hold a token. */
const requestNameOf = ({ req }: ServerResponse): string => `${req.method} ${req.url?.split('?')[0]}`

const isRunning = (response: ServerResponse | undefined): response is ServerResponse =>
  response?.writableEnded === false && !isResumable(response)

const isStillSending = (response: ServerResponse | undefined): response is ServerResponse =>
  response?.writableEnded === true && !response.writableFinished

/**
 * A browser reconnects to an event stream that answers a GET, but no client can resume the answer to a POST. `getHeader` does not know
 * the headers that were passed to `writeHead`, so this reads what was sent.
 */
const isResumable = (response: ServerResponse | undefined): boolean =>
  response?.req.method === 'GET' &&
  /^content-type: text\/event-stream/im.test((response as { _header?: string | null })._header ?? '')
