import { type ClusterStreams, ofFamily } from 'grapevine-rx/operators'
import { endWith, filter, map, type Observable, withLatestFrom } from 'rxjs'
import { jobOf, type Values } from './schema.js'

/** Emits sink commands that renew a job's lease on each progress report, and delete it when the job is done. */
export const lease$ = (job: string, percent$: Observable<number>, ttlMs: number) => {
  const key = `lease:${job}` as const
  return percent$.pipe(
    // Compute expiresAt inside map, or renewals won't extend the lease.
    map((percent) => ({ key, value: { percent }, expiresAt: Date.now() + ttlMs })),
    endWith({ key, value: undefined }),
  )
}

/** Emits each job whose lease expires, unless another worker has taken it over. */
export const lostJobs$ = (cluster: ClusterStreams<Values>) =>
  cluster.updates$.pipe(
    ofFamily('lease:*'),
    filter((update) => update.kind === 'expired'),
    withLatestFrom(cluster.family$('lease:*')),
    filter(([{ key }, leases]) => !leases.has(key)),
    map(([{ key }]) => jobOf(key)),
  )
