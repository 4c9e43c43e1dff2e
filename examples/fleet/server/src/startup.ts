import type { ClusterStreams } from 'grapevine-rx/operators'
import { mergeAll, reduce, switchMap, takeUntil, timer } from 'rxjs'
import type { Values } from './schema.js'

/** Emits the open jobs that no worker is running. Watches for two seconds, in case a lease is still in flight. */
export const jobsWithoutLease$ = (cluster: ClusterStreams<Values>, openJobs: string[]) =>
  cluster.membersKnown$.pipe(
    switchMap(() =>
      cluster.family$('lease:*').pipe(
        takeUntil(timer(2000)),
        reduce((jobs, leases) => jobs.filter((job) => !leases.has(`lease:${job}`)), openJobs),
      ),
    ),
    mergeAll(),
  )
