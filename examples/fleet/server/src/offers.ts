import type { Gossip } from 'grapevine-rx'
import { endWith, filter, map, mergeMap, type Observable, takeUntil, timer } from 'rxjs'
import type { Values } from './schema.js'

/** Emits sink commands that offer each job to a worker until its lease appears. */
export const offers$ = (gateway: Gossip<Values>, jobs$: Observable<string>) =>
  jobs$.pipe(
    mergeMap((job) => {
      const key = `offer:${job}` as const
      const leased$ = gateway.values$(`lease:${job}`).pipe(filter((holders) => holders.size > 0))
      // Pick again every second, because the worker may die before it takes the job.
      return timer(0, 1000).pipe(
        map(() => gateway.owner(job, { role: 'worker' })),
        // Without a TTL, repeating the same offer would emit nothing, so the worker would see it only once.
        map((worker) => (worker === undefined ? { key, value: undefined } : { key, value: { worker }, ttlMs: 5000 })),
        takeUntil(leased$),
        endWith({ key, value: undefined }),
      )
    }),
  )
