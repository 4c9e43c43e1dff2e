import { setTimeout as delay } from 'node:timers/promises'
import { map, merge, NEVER, type Observable, takeUntil, timer } from 'rxjs'
import type { Gossip } from '../node/contract/types.js'
import { maxTimerMs } from '../../lib/arguments.js'

/** The steps of a shutdown divide the last 5 s before the kill, or all of a shorter kill timeout. */
const maxReserveMs = 5000
/** The share of that time which each step must leave to the later ones. */
const reservedShares = { delay: 0.7, work: 0.55, hooks: 0.45, leave: 0.35, cleanup: 0.1 }

type Step = keyof typeof reservedShares

/** Shortens the steps of a shutdown, so that the node says goodbye before PM2 kills its process. Create it when the signal arrives. */
export class KillDeadline {
  readonly #signalMs = performance.now()

  constructor(private readonly killTimeoutMs = Infinity) {}

  /** How much of `wantedMs` a step may take from now on. */
  allowedMs(step: Step, wantedMs = Infinity): number {
    const reservedMs = reservedShares[step] * Math.min(this.killTimeoutMs, maxReserveMs)
    const remainingMs = Math.round(this.#signalMs + this.killTimeoutMs - reservedMs - performance.now())
    return Math.max(0, Math.min(wantedMs, remainingMs))
  }

  overdue$(step: Step): Observable<unknown> {
    return this.killTimeoutMs > maxTimerMs ? NEVER : timer(this.allowedMs(step))
  }

  /** The other reports of a shutdown advise a longer `timeoutMs`, which alone would not help. */
  warning$(): Observable<string> {
    const message = `PM2 kills this process ${this.killTimeoutMs} ms after its signal, so the shutdown must end early; raise --kill-timeout`
    return this.overdue$('work').pipe(map(() => message))
  }

  /** Drains the node, and waits for its peers and its load balancer to notice that. */
  drain(gossip: Pick<Gossip, 'drain'>, delayMs: number): Promise<void> {
    const noticed$ = merge(gossip.drain(), delay(this.allowedMs('delay', delayMs)))
    return noticed$.pipe(takeUntil(this.overdue$('delay'))).forEach(() => undefined)
  }
}
