import { interval, type Observable, type SchedulerLike, skip, take, timer } from 'rxjs'
import type { Namespace } from '../../gossip/index.js'
import { backoffMs, type BackoffRange } from '../../lib/pure/backoff.js'

/** Returns a `retry` config that retries forever with exponential backoff. */
export const withBackoff = (range: BackoffRange, { random, scheduler }: Pick<Namespace, 'random' | 'scheduler'>) => ({
  delay: (_error: unknown, failures: number) => timer(backoffMs(failures, range, random), scheduler),
})

/** A timer that doesn't advance while the process is paused, because it counts steps rather than elapsed time. */
export const afterSteps$ = (steps: number, stepMs: number, scheduler: SchedulerLike): Observable<unknown> =>
  interval(stepMs, scheduler).pipe(skip(steps - 1), take(1))
