import { type Observable, type SchedulerLike, startWith, takeWhile, timer } from 'rxjs'

/** Completes when the condition no longer holds. It checks at once, and then every 10 ms. */
export const pollWhile$ = (condition: () => boolean, scheduler: SchedulerLike): Observable<unknown> =>
  timer(10, 10, scheduler).pipe(startWith(0), takeWhile(condition))
