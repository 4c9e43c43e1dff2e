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
        map((worker) => ({ key, value: worker === undefined ? undefined : { worker } })),
        takeUntil(leased$),
        endWith({ key, value: undefined }),
      )
    }),
  )
