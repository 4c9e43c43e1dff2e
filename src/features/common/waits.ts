import { interval, type Observable, type SchedulerLike, skip, take, timer } from 'rxjs'
import type { Namespace } from '../../gossip/index.js'
import { backoffMs, type BackoffRange } from '../../lib/pure/backoff.js'

/** The configuration of `retry` for endless attempts with exponential backoff. */
export const withBackoff = (range: BackoffRange, { random, scheduler }: Pick<Namespace, 'random' | 'scheduler'>) => ({
  delay: (_error: unknown, failures: number) => timer(backoffMs(failures, range, random), scheduler),
})

/** A timer that stands still while this process is paused, because a step that ends late counts no more than another. */
export const afterSteps$ = (steps: number, stepMs: number, scheduler: SchedulerLike): Observable<unknown> =>
  interval(stepMs, scheduler).pipe(skip(steps - 1), take(1))
