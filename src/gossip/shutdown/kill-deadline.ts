import { setTimeout as delay } from 'node:timers/promises'
import { map, merge, NEVER, type Observable, takeUntil, timer } from 'rxjs'
import type { Gossip } from '../node/contract/types.js'
import { maxTimerMs } from '../../lib/arguments.js'

/** The time reserved for the final shutdown steps before the process is killed. Capped at the kill timeout. */
const maxReserveMs = 5000
/** The fraction of the reserve that each step must leave for later steps. */
const reservedShares = { delay: 0.7, work: 0.55, hooks: 0.45, leave: 0.35, cleanup: 0.1 }

type Step = keyof typeof reservedShares

/**
 * Shortens the shutdown steps so the node can leave before PM2 kills the process. Create it when the signal arrives.
 */
export class KillDeadline {
  readonly #signalMs = performance.now()

  constructor(private readonly killTimeoutMs = Infinity) {}

  /** Returns how long a step may take from now, up to `wantedMs`. */
  allowedMs(step: Step, wantedMs = Infinity): number {
    const reservedMs = reservedShares[step] * Math.min(this.killTimeoutMs, maxReserveMs)
    const remainingMs = Math.round(this.#signalMs + this.killTimeoutMs - reservedMs - performance.now())
    return Math.max(0, Math.min(wantedMs, remainingMs))
  }

  overdue$(step: Step): Observable<unknown> {
    return this.killTimeoutMs > maxTimerMs ? NEVER : timer(this.allowedMs(step))
  }

  /**
   * Warns when PM2's kill timeout cuts the shutdown short. The other shutdown warnings only suggest raising
   * `timeoutMs`, which wouldn't be enough because the kill timeout caps it.
   */
  warning$(): Observable<string> {
    const message = `PM2 kills this process ${this.killTimeoutMs} ms after sending the stop signal, so the shutdown is being cut short; raise --kill-timeout`
    return this.overdue$('work').pipe(map(() => message))
  }

  /** Drains the node, then waits for its peers and load balancer to notice. */
  drain(gossip: Pick<Gossip, 'drain'>, delayMs: number): Promise<void> {
    const noticed$ = merge(gossip.drain(), delay(this.allowedMs('delay', delayMs)))
    return noticed$.pipe(takeUntil(this.overdue$('delay'))).forEach(() => undefined)
  }
}
