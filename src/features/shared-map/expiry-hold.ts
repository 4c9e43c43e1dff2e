import { BehaviorSubject, interval, merge, type Observable, skip, subscribeOn, take, takeUntil } from 'rxjs'
import { type Alarms, watchIntervalMs, watchMs } from './alarms.js'
import type { MapReplica } from './replica.js'

/**
 * Stops values from expiring just after the process has stalled, because their renewals may be waiting in a socket or
 * on their writer. The hold lasts until we've caught up with the live replicas, or for `watchMs` at most.
 */
export class ExpiryHold {
  /** The time that expiries are judged by during a hold, on the steady clock, or `undefined` if there's no hold. */
  readonly #heldAtMs = new BehaviorSubject<number | undefined>(undefined)
  /** Emits on subscription, and when a hold starts or ends. */
  readonly changed$: Observable<unknown> = this.#heldAtMs.asObservable()

  constructor(
    private readonly replica: MapReplica,
    private readonly alarms: Alarms,
  ) {}

  get isHeld(): boolean {
    return this.#heldAtMs.value !== undefined
  }

  /** Returns the time up to which values have expired, on the steady clock. Starts a hold if a stall has just ended. */
  nowMs(): number {
    const now = this.replica.clockSteps.steadyClock()
    const stalledAtMs = this.alarms.takeStall(now)
    if (stalledAtMs !== undefined && this.replica.replicaSet.live.size > 0) this.#hold(stalledAtMs)
    return Math.min(this.#heldAtMs.value ?? Infinity, now.wallMs)
  }

  #hold(atMs: number): void {
    const { namespace, closed$ } = this.replica
    this.#heldAtMs.next(atMs)
    // Count ticks instead of using one timer, so that a second stall doesn't use up the hold.
    const limit$ = interval(watchIntervalMs, namespace.scheduler).pipe(skip(watchMs / watchIntervalMs - 1))
    const caughtUp$ = this.replica.catchUp$().pipe(subscribeOn(namespace.scheduler))
    merge(caughtUp$, limit$)
      .pipe(take(1), takeUntil(closed$))
      .subscribe({ complete: () => this.#heldAtMs.next(undefined) })
  }
}
