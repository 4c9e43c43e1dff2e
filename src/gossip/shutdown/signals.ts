// Which signals begin a shutdown, and how long the server goes on serving after each.
import { isatty } from 'node:tty'
import { fromEventPattern, merge, type Observable, share, takeWhile } from 'rxjs'
import { isLoneLocalNode } from '../node/lone-local-node.js'
import type { Gossip } from '../node/contract/types.js'

const loadBalancerDelayMs = 3000
/** Node closes an idle connection after this time, so by then each kept-alive client has either been told to close or has gone. */
const keepAliveMs = 6000
const pm2DefaultKillTimeoutMs = 1600
/** The rest of PM2's kill timeout remains for the running work and the goodbye. */
const pm2DelayShare = 0.2

/** Emits the name of the signal each time it arrives, before the listeners of the application run. */
export const signal$ = (signal: string): Observable<string> =>
  fromEventPattern(
    (listener) => process.prependListener(signal as NodeJS.Signals, listener),
    (listener) => process.off(signal, listener),
    () => signal,
  )

/**
 * All nodes of a process share one listener. If the signal arrives and has another listener, ours is removed, because libraries such
 * as signal-exit end the process only if they listen alone.
 */
const unusedSignal$ = (signal: string): Observable<string> =>
  signal$(signal).pipe(
    takeWhile((name) => process.listenerCount(name) === 1),
    share(),
  )

/** nodemon restarts a program with SIGUSR2, and a closing terminal sends SIGHUP. Applications also use both to reopen their logs. */
export const defaultSignals$ = merge(
  signal$('SIGTERM'),
  signal$('SIGINT'),
  unusedSignal$('SIGUSR2'),
  unusedSignal$('SIGHUP'),
)

/** How long after its signal PM2 kills this process. `undefined` without PM2. */
export const pm2KillTimeoutMs = (env = process.env): number | undefined =>
  env.pm_id === undefined ? undefined : Number(env.kill_timeout ?? env.PM2_KILL_TIMEOUT) || pm2DefaultKillTimeoutMs

/** The signals with which a platform replaces a process. In a terminal, SIGINT comes from a person who does not want to wait. */
export const deploySignals = (): string[] => {
  const hasTerminal = process.platform === 'win32' || [0, 1, 2].some(isatty)
  return hasTerminal && pm2KillTimeoutMs() === undefined ? ['SIGTERM'] : ['SIGTERM', 'SIGINT']
}

/** The default of the option `delayMs`. A lone local node has none, because watchers send SIGTERM at each saved file. */
export const defaultDelayMs = (gossip: Gossip, signal: string, env = process.env): number => {
  if (!deploySignals().includes(signal) || isLoneLocalNode(gossip)) return 0
  const killTimeoutMs = pm2KillTimeoutMs(env)
  return killTimeoutMs === undefined ? loadBalancerDelayMs : Math.min(pm2DelayShare * killTimeoutMs, keepAliveMs)
}
