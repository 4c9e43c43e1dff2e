import { setTimeout as delay } from 'node:timers/promises'
import { exhaustMap, firstValueFrom, from, fromEvent, merge, onErrorResumeNextWith, raceWith, timer } from 'rxjs'
import type { Gossip } from '../api/types.js'
import { aFunction, anything, checkNode, checkOptions, numberIn } from '../lib/arguments.js'
import { ConfigError } from '../lib/errors.js'
import { HttpConnections } from './connections.js'

/** A server of `node:http` or `node:https`. The type is structural, so that the declarations need no `@types/node`. */
export interface HttpServer {
  once(event: 'listening', listener: () => void): unknown
  close(callback?: (error?: Error) => void): unknown
  closeAllConnections(): void
}

/** How a server ends. All times are in milliseconds, from 0 to one hour. */
export interface ShutdownOptions {
  /**
   * How long the server goes on serving after its readiness check has begun to fail. Set it to the time that your load balancer needs
   * to notice that.
   *
   * @defaultValue `3000` after SIGTERM, and `0` after any other signal
   */
  readonly delayMs?: number | undefined
  /**
   * How long to wait for running requests and for the work of the node, after `delayMs`. Then all connections are closed.
   *
   * @defaultValue `25000`, so that both times end before Kubernetes kills the process
   */
  readonly timeoutMs?: number | undefined
  /**
   * How long open streams of server-sent events may go on once the server closes. Then browsers reconnect to another process.
   *
   * @defaultValue `1000`
   */
  readonly eventStreamsMs?: number | undefined
  /**
   * The signals that begin the shutdown.
   *
   * @defaultValue `['SIGTERM', 'SIGINT']`
   */
  readonly signals?: readonly `SIG${string}`[] | undefined
  /**
   * Closes the server, and resolves when it has closed. Give it if a framework or WebSockets take part, like `() => io.close()`.
   *
   * @defaultValue It calls `server.close`.
   */
  readonly close?: (() => PromiseLike<unknown>) | undefined
}

/** The default of `delayMs` after SIGTERM. */
export const sigtermDelayMs = 3000

const upToAnHour = numberIn(0, 3_600_000)
export const shutdownTimes = { delayMs: upToAnHour, timeoutMs: upToAnHour, eventStreamsMs: upToAnHour }

/**
 * Shuts down an HTTP server and its node at a signal, without losing a request. The node drains, the server goes on for `delayMs`, then
 * it closes and finishes its requests, and the node leaves. Call it before the server listens.
 *
 * Resolves when all that is done, so do not await it before `start` and `listen`. It does not end the process, which ends by itself
 * unless something else is still open.
 *
 * @throws `ConfigError` for an invalid argument.
 * @see docs/guides/deploys.md
 * @example void shutDownOnSignal(gossip, server)
 */
export const shutDownOnSignal = (gossip: Gossip, server: HttpServer, options: ShutdownOptions = {}): Promise<void> => {
  checkNode('shutDownOnSignal', gossip)
  checkOptions('shutDownOnSignal', options, { ...shutdownTimes, signals: anything, close: aFunction })
  const { delayMs, timeoutMs = 25_000, eventStreamsMs = 1000 } = options
  const { signals = ['SIGTERM', 'SIGINT'], close = () => closeServer(server) } = options
  const connections = HttpConnections.of(server)
  if (connections === undefined) {
    throw new ConfigError(
      'the second argument of shutDownOnSignal must be a server of node:http or node:https, such as createServer(app)',
    )
  }

  const shutDown = async (signal: string): Promise<void> => {
    connections.endKeepAlive()
    await Promise.all([gossip.drain(), delay(delayMs ?? (signal === 'SIGTERM' ? sigtermDelayMs : 0))])
    const closed = Promise.resolve().then(close)
    gossip.delayLeave('HTTP requests', closed)
    // A node that has stopped on its own waits for nothing, but the requests still get their time.
    const served$ = from(closed).pipe(
      raceWith(timer(timeoutMs), connections.finish$(eventStreamsMs)),
      onErrorResumeNextWith(),
    )
    await Promise.all([served$.forEach(() => undefined), gossip.leave({ timeoutMs })]).finally(() =>
      connections.destroy(),
    )
  }
  // The listeners stay until the end, because npm passes on a Ctrl-C that the process has got already.
  const signals$ = merge(...signals.map((signal) => fromEvent(process, signal, () => signal)))
  return firstValueFrom(signals$.pipe(exhaustMap(shutDown)), { defaultValue: undefined })
}

/** A server whose application is still starting is closed as soon as it listens. */
const closeServer = (server: HttpServer): Promise<unknown> => {
  server.once('listening', () => server.close())
  return new Promise((resolve) => server.close(resolve))
}
