import { mergeMap, type Observable, of, type SchedulerLike, timeInterval, timer } from 'rxjs'

/** A timer that fires later than this has expired during a pause of the process. */
const maxLatenessMs = 250
const maxExtensionMs = 3000

/**
 * Emits after a grace period or another timeout. If that expires during a pause of this process, it is extended once, because the node
 * has not yet read what its peers wrote in time, such as the new entry of a user who has moved.
 */
export const pauseTolerantTimer$ = (durationMs: number, scheduler: SchedulerLike): Observable<unknown> =>
  timer(durationMs, scheduler).pipe(
    timeInterval(scheduler),
    mergeMap(({ interval }) =>
      interval > durationMs + maxLatenessMs ? timer(Math.min(durationMs, maxExtensionMs), scheduler) : of('expired'),
    ),
  )
