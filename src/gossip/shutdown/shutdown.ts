import {
  exhaustMap,
  filter,
  from,
  map,
  merge,
  NEVER,
  of,
  onErrorResumeNextWith,
  raceWith,
  take,
  tap,
  timeout,
  timer,
} from 'rxjs'
import type { Gossip } from '../node/contract/types.js'
import { aFlag, aFunction, checkNode, checkOptions, hasMethod, numberIn, where } from '../../lib/arguments.js'
import { ConfigError } from '../../lib/errors.js'
import { stackOf } from '../../lib/show.js'
import { HttpConnections, isHttpServer } from './http-connections.js'
import { KillDeadline } from './kill-deadline.js'
import { exitAfterOutput, ignoreUncaughtLifecycleErrors$ } from './process-exit.js'
import { defaultDelayMs, defaultSignals$, pm2KillTimeoutMs, signal$ } from './signals.js'

/** A server of `node:http` or `node:https`. The type is structural, so that the declarations need no `@types/node`. */
export interface HttpServer {
  once(event: 'listening', listener: () => void): unknown
  close(callback?: (error?: Error) => void): unknown
  closeAllConnections(): void
}

/** How a process ends. All times are in milliseconds, from 0 to one hour. Under PM2, they are shortened to fit its kill timeout. */
export interface ShutdownOptions {
  /** The HTTP server of the application, if it has one. Pass it before it accepts its first connection. */
  readonly server?: HttpServer | undefined
  /**
   * Runs after the node has left, for example to end a database pool. It may return a promise, which gets the rest of `timeoutMs`, and
   * at least 1 s. If it fails or takes longer, the reason goes to stderr, and the exit code is 1.
   */
  readonly cleanup?: (() => unknown) | undefined
  /**
   * Whether to call `process.exit` after the cleanup. With `false`, the process runs on while timers or connections are open.
   *
   * @defaultValue `true`
   */
  readonly exit?: boolean | undefined
  /**
   * How long the server goes on serving after its readiness check has begun to fail. Set it to the time that your load balancer needs
   * to notice that.
   *
   * @defaultValue `3000` after SIGTERM, and after SIGINT without a terminal. Under PM2, it is a fifth of the kill timeout, up to
   * `6000`. It is `0` after Ctrl-C or another signal, and for a node on a loopback address that has no live peer.
   */
  readonly delayMs?: number | undefined
  /**
   * How long to wait for running requests, the work of the node and the cleanup, after `delayMs`. Longer requests are cut off and
   * reported. A request whose client has gone counts as running until its response ends, for at most 10 s more, or 2 s for a GET.
   *
   * @defaultValue `25000`, so that both times end before Kubernetes kills the process
   */
  readonly timeoutMs?: number | undefined
  /**
   * How long event streams that answer a GET may go on once the server closes. Then browsers reconnect to another process.
   *
   * @defaultValue `1000`
   */
  readonly eventStreamsMs?: number | undefined
  /**
   * The signals that begin the shutdown.
   *
   * @defaultValue SIGTERM and SIGINT, and also SIGUSR2 and SIGHUP unless the process has another listener for them
   */
  readonly signals?: readonly `SIG${string}`[] | undefined
  /**
   * Closes the server, and resolves when it has closed. Give it if a framework or WebSockets take part, like `() => io.close()`.
   *
   * @defaultValue It calls `server.close`.
   */
  readonly closeServer?: (() => PromiseLike<unknown>) | undefined
}

/** Even if the work has used up the timeout, the cleanup gets this long. */
const minCleanupMs = 1000

const upToAnHour = numberIn(0, 3_600_000)
export const shutdownTimes = { delayMs: upToAnHour, timeoutMs: upToAnHour, eventStreamsMs: upToAnHour }

const areSignalNames = (value: unknown): boolean =>
  Array.isArray(value) && value.every((name: unknown) => typeof name === 'string' && name.startsWith('SIG'))

const rules = {
  ...shutdownTimes,
  server: where('a server of node:http or node:https, such as createServer(app)', isHttpServer),
  cleanup: aFunction,
  exit: aFlag,
  signals: where("an array of signal names, such as ['SIGTERM']", areSignalNames),
  closeServer: aFunction,
}

/** The shutdowns that have begun. A process with several nodes exits only after the last one. */
const shutdowns = new Set<Promise<void>>()

/**
 * Shuts down the process at SIGTERM or Ctrl-C, without losing work. Call it before `gossip.start()`. It takes these steps:
 *
 * 1. The node drains, and the `server` goes on for `delayMs`.
 * 2. The server closes. Running requests and the work of the node finish, and the node leaves.
 * 3. `cleanup` runs.
 * 4. The process exits, even if timers or connections are still open. No other function of the library ends the process.
 *
 * A signal during the start makes `start()` or `ready()` reject with a `LifecycleError`. You need not catch it, because from the
 * signal on, an uncaught error of that class does not interrupt these steps.
 *
 * @throws `ConfigError` for an invalid argument.
 * @see docs/guides/deploys.md
 * @example shutDownOnSignal(gossip, { server, cleanup: () => pool.end() })
 */
export const shutDownOnSignal = (gossip: Gossip, options: ShutdownOptions = {}): void => {
  checkNode('shutDownOnSignal', gossip)
  if (hasMethod(options, 'listen'))
    throw new ConfigError('pass the server as an option: shutDownOnSignal(gossip, { server })')
  checkOptions('shutDownOnSignal', options, rules)
  const { server, cleanup, exit = true, signals } = options
  const { delayMs, timeoutMs = 25_000, eventStreamsMs = 1000, closeServer = () => server && close(server) } = options
  const connections = HttpConnections.of(server)

  const finishRequestsAndLeave = async (withinMs: number): Promise<void> => {
    const closed = Promise.resolve()
      .then(closeServer)
      .finally(() => connections?.untilAnswered())
    gossip.delayLeave('HTTP requests', closed)
    // A node that has stopped on its own waits for nothing, but the requests still get their time.
    const served$ = from(closed).pipe(
      raceWith(timer(withinMs), connections?.finish$(eventStreamsMs) ?? NEVER),
      onErrorResumeNextWith(),
    )
    const left = gossip
      .leave({ timeoutMs: withinMs })
      .catch((cause: unknown) => reportFailure('leave()', stackOf(cause)))
    await Promise.all([served$.forEach(() => undefined), left])
    connections?.cutOff(warn)
  }

  const shutDown = async (signal: string): Promise<void> => {
    const kill = new KillDeadline(pm2KillTimeoutMs())
    const warning = kill.warning$().pipe(tap(warn)).subscribe()
    connections?.endKeepAlive()
    await kill.drain(gossip, delayMs ?? defaultDelayMs(gossip, signal))
    const deadlineMs = performance.now() + timeoutMs
    await finishRequestsAndLeave(kill.allowedMs('leave', timeoutMs))
    const remainingMs = Math.max(Math.round(deadlineMs - performance.now()), minCleanupMs)
    if (cleanup !== undefined) await runCleanup(cleanup, kill.allowedMs('cleanup', remainingMs))
    warning.unsubscribe()
  }

  const handleSignal = async (signal: string): Promise<void> => {
    ignoreUncaughtLifecycleErrors$().subscribe()
    shutdowns.add(shutDown(signal))
    for (const shutdown of shutdowns) await shutdown
    if (exit) await exitAfterOutput()
  }

  // The listeners stay until the end, because npm passes on a Ctrl-C that the process has got already.
  const signals$ = signals === undefined ? defaultSignals$ : merge(...signals.map(signal$))
  signals$.pipe(exhaustMap(handleSignal), take(1)).subscribe()
}

/**
 * If the application is still starting, its server may listen later. That server closes only after the callback of `listen`, which
 * often reads `server.address()`.
 */
const close = (server: HttpServer): Promise<unknown> => {
  server.once('listening', () => setImmediate(() => server.close()))
  return new Promise((resolve) => server.close(resolve))
}

const runCleanup = (cleanup: () => unknown, timeoutMs: number): Promise<void> => {
  const deadlineMs = performance.now() + timeoutMs
  // A cleanup that blocks the event loop finishes before the timer can fire, so the clock decides for it.
  const isOverdue$ = from(Promise.resolve().then(cleanup)).pipe(
    map(() => performance.now() > deadlineMs),
    timeout({ first: timeoutMs, with: () => of(true) }),
  )
  const reason = `it has not finished within ${timeoutMs} ms; shorten it, or raise "timeoutMs"`
  return isOverdue$
    .pipe(filter(Boolean))
    .forEach(() => reportFailure('the cleanup', reason))
    .catch((cause: unknown) => reportFailure('the cleanup', stackOf(cause)))
}

const reportFailure = (step: string, reason: string): void => {
  print('error', `${step} has failed during the shutdown: ${reason}`)
  process.exitCode = 1
}

const warn = (message: string): void => print('warning', message)

const print = (severity: 'warning' | 'error', message: string): void => {
  // eslint-disable-next-line no-console -- the cleanup may have closed the log that follows `diagnostics$`
  console.error(`grapevine-rx ${severity}: ${message}`)
}
