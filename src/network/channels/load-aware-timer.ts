import { defer, mergeMap, type Observable, of, type SchedulerLike, timer } from 'rxjs'

/** Coalesced timers are late by up to half of this time. */
const onTimeMs = 100
/** Each step of a handshake waits as long as the timer has waited. One with TLS has fewer steps than this. */
const maxSteps = 10
const maxExtensionFactor = 5

/**
 * Like `timer`, but waits longer if it fires late. The node is then overloaded, so the answer may only be waiting for the CPU, and a
 * further attempt would make it later still.
 */
export const loadAwareTimer$ = (delayMs: number, scheduler: SchedulerLike): Observable<unknown> =>
  defer(() => {
    const dueMs = scheduler.now() + delayMs
    const extension$ = (): Observable<unknown> => {
      const lateMs = scheduler.now() - dueMs
      return lateMs < onTimeMs ? of(0) : timer(Math.min(maxSteps * lateMs, maxExtensionFactor * delayMs), scheduler)
    }
    return timer(delayMs, scheduler).pipe(mergeMap(extension$))
  })
