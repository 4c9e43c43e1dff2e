// Decides which signals trigger a shutdown, and how long the server keeps serving after each one.
import { isatty } from 'node:tty'
import { fromEventPattern, merge, type Observable, share, takeWhile } from 'rxjs'
import { isLoneLocalNode } from '../node/lone-local-node.js'
import type { Gossip } from '../node/contract/types.js'

const loadBalancerDelayMs = 3000
/**
 * Node's timeout for idle connections, and the longest default delay under PM2. After this long, every keep-alive
 * client has either timed out or sent another request and been told to disconnect.
 */
const keepAliveMs = 6000
const pm2DefaultKillTimeoutMs = 1600
/** The fraction of PM2's kill timeout to spend on the delay. The rest is for running work and the goodbye. */
const pm2DelayShare = 0.2

/** Emits the signal's name each time it arrives, before the application's listeners run. */
export const signal$ = (signal: string): Observable<string> =>
  fromEventPattern(
    (listener) => process.prependListener(signal as NodeJS.Signals, listener),
    (listener) => process.off(signal, listener),
    () => signal,
  )

/**
 * Emits a signal only if nothing else is listening for it. All nodes in a process share one listener, so that they
 * don't count each other.
 *
 * If there's another listener when the signal arrives, we remove ours before that one runs. Libraries like signal-exit
 * also defer to other listeners, so otherwise neither of us would exit the process.
 */
const unusedSignal$ = (signal: string): Observable<string> =>
  signal$(signal).pipe(
    takeWhile((name) => process.listenerCount(name) === 1),
    share(),
  )

/**
 * Emits the signals that trigger a shutdown by default. nodemon restarts a program with SIGUSR2, and a closing terminal
 * sends SIGHUP. Applications also use these two signals to reopen their logs, so we only handle them if nothing else is
 * listening.
 */
export const defaultSignals$ = merge(
  signal$('SIGTERM'),
  signal$('SIGINT'),
  unusedSignal$('SIGUSR2'),
  unusedSignal$('SIGHUP'),
)

/**
 * Returns how long PM2 waits after its signal before killing the process, or `undefined` if we aren't running under
 * PM2.
 */
export const pm2KillTimeoutMs = (env = process.env): number | undefined =>
  env.pm_id === undefined ? undefined : Number(env.kill_timeout ?? env.PM2_KILL_TIMEOUT) || pm2DefaultKillTimeoutMs

/**
 * Returns the signals that platforms send during a deploy. SIGINT doesn't count in a terminal (except under PM2), where
 * it means that someone pressed Ctrl-C and doesn't want to wait.
 */
export const deploySignals = (): string[] => {
  const hasTerminal = process.platform === 'win32' || [0, 1, 2].some(isatty)
  return hasTerminal && pm2KillTimeoutMs() === undefined ? ['SIGTERM'] : ['SIGTERM', 'SIGINT']
}

/**
 * Returns the default `delayMs`. A node on loopback with no live peers is probably in development, so it gets no delay.
 * File watchers send SIGTERM on every save, and a delay would slow down each restart.
 */
export const defaultDelayMs = (gossip: Gossip, signal: string, env = process.env): number => {
  if (!deploySignals().includes(signal) || isLoneLocalNode(gossip)) return 0
  const killTimeoutMs = pm2KillTimeoutMs(env)
  return killTimeoutMs === undefined ? loadBalancerDelayMs : Math.min(pm2DelayShare * killTimeoutMs, keepAliveMs)
}
