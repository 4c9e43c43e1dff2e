import { ofKey } from 'grapevine-rx'
import { endWith, filter, map, merge, mergeMap, type Observable, takeUntil, timer } from 'rxjs'
import type { Fleet } from './schema.js'

/** A lease expires when its worker has stopped renewing it, and at once when that worker restarts. */
export const lostJobs$ = (gateway: Fleet) =>
  gateway.updates$.pipe(
    ofKey('lease:*'),
    filter(({ kind }) => kind === 'expired'),
    map(({ key }) => key.slice('lease:'.length)),
  )

/** The commands for the gateway's sink. They offer each new job to a worker, and each lost job again. */
export const offers$ = (gateway: Fleet, newJobs$: Observable<string>) =>
  merge(newJobs$, lostJobs$(gateway)).pipe(mergeMap((job) => offerUntilLeased$(gateway, job)))

/** Chooses the worker anew each second, because it may die before it has taken the lease. */
const offerUntilLeased$ = (gateway: Fleet, job: string) =>
  timer(0, 1000).pipe(
    map(() => gateway.owner(job, { role: 'worker' })),
    map((worker) => ({ key: `offer:${job}`, value: worker === undefined ? undefined : { job, worker } }) as const),
    takeUntil(gateway.updates$.pipe(filter(({ kind, key }) => kind === 'set' && key === `lease:${job}`))),
    endWith({ key: `offer:${job}`, value: undefined } as const),
  )
