import { type ClusterStreams, ofKey } from 'grapevine-rx/operators'
import {
  endWith,
  filter,
  map,
  merge,
  mergeMap,
  type Observable,
  share,
  switchMap,
  take,
  takeUntil,
  timer,
  withLatestFrom,
} from 'rxjs'
import type { Fleet, FleetValues } from './schema.js'

/** A lease expires when its worker has stopped renewing it, and at once when that worker restarts. A page can run this pipe, too. */
export const lostJobs$ = ({ updates$, values$ }: Pick<ClusterStreams<FleetValues>, 'updates$' | 'values$'>) =>
  updates$.pipe(
    ofKey('lease:*'),
    filter(({ kind }) => kind === 'expired'),
    withLatestFrom(values$('lease:*')),
    filter(([{ key }, leases]) => !leases.has(key)), // another worker may have taken the job over
    map(([{ key }]) => key.slice('lease:'.length)),
  )

/** A gateway never sees the crashes before its start. So it compares its open jobs with the leases, once it has all of those. */
export const jobsWithoutLease$ = (gateway: Fleet, openJobs: readonly string[]) =>
  gateway.membersKnown$.pipe(
    switchMap(() => gateway.values$('lease:*')),
    take(1),
    mergeMap((leases) => openJobs.filter((job) => !leases.has(`lease:${job}`))),
  )

/** The commands for the gateway's sink. They offer each job to a worker, and each lost job again. */
export const offers$ = (gateway: Fleet, jobs$: Observable<string>) => {
  // Each subscription to the node would begin with all current values, so the jobs share one.
  const updates$ = gateway.updates$.pipe(share())
  const leased$ = (job: string) => updates$.pipe(filter(({ kind, key }) => kind === 'set' && key === `lease:${job}`))
  const lost$ = lostJobs$({ updates$, values$: gateway.values$ })
  return merge(lost$, jobs$).pipe(mergeMap((job) => offerUntil$(gateway, job, leased$(job))))
}

/** Chooses the worker again each second, because it may die before it has taken the lease. */
const offerUntil$ = (gateway: Fleet, job: string, leased$: Observable<unknown>) =>
  timer(0, 1000).pipe(
    map(() => gateway.owner(job, { role: 'worker' })),
    map((worker) => ({ key: `offer:${job}`, value: worker === undefined ? undefined : { job, worker } }) as const),
    takeUntil(leased$),
    endWith({ key: `offer:${job}`, value: undefined } as const),
  )
