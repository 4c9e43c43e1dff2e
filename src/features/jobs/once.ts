// Settles a `once` call by watching the job's record, no matter which node runs the job.
import { EMPTY, filter, merge, type Observable, of, retry, switchMap, take, throwError } from 'rxjs'
import { GossipError } from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import { clockToleranceMs } from '../common/cluster-clock.js'
import type { Job } from './job.js'
import { hasEnded, jobsFormat, reopened, type RunRecord } from './record.js'
import type { JobRegistry } from './registry.js'

/**
 * Indicates that a `once` job failed, or that this node can't read or save the job's record. On the node that ran the
 * job, `cause` is the error that the job threw.
 *
 * @experimental
 */
export class JobError extends GossipError {
  readonly code = 'JOB'
}

/** Emits once when the run has completed on any node, or errors with a `JobError`. */
export const completion$ = (job: Job, registry: JobRegistry): Observable<unknown> => {
  const { namespace, replica, records, backend } = job.context
  /**
   * Whether we saw the run in progress. If we did and the run fails, we pass the failure to the caller instead of
   * running the job again, whatever the timestamps say.
   */
  let hasWaited = false

  const afterFailure$ = (failed: RunRecord): Observable<never> => {
    // A peer may have recorded this failure because our lease expired. If our attempt is still running, it can still
    // succeed, so wait for its outcome.
    if (registry.hasAttempt(job)) return EMPTY
    if (!hasWaited && mayReopen(job, failed)) return reopen$(job, failed)
    const message = `job ${show(job.name)} failed on ${failed.node}: ${failed.error}`
    return throwError(() => new JobError(message, { cause: records.isOwn(job.key) ? job.thrown : undefined }))
  }
  const check$ = (): Observable<unknown> => {
    const unreadable = records.unreadable(job.key)
    if (unreadable !== undefined) {
      namespace.report(jobsFormat.diagnose(unreadable))
      return throwError(() => new JobError(jobsFormat.explain(unreadable)))
    }
    const record = records.get(job.key)
    if (record === undefined) return EMPTY
    hasWaited ||= !hasEnded(record)
    if (!hasEnded(record) || !backend.isCommitted(record)) return EMPTY
    return record.state === 'completed' ? of(record) : afterFailure$(record)
  }
  return merge(replica.isCurrent$, records.changesOf$(job.key), backend.failOnRefusal$(job)).pipe(
    filter(() => replica.isCurrent()),
    switchMap(check$),
    take(1),
  )
}

/**
 * Whether to rerun a failed job. A process that started after the failure tries again, so one transient error can't
 * break every future startup.
 */
const mayReopen = (job: Job, failed: RunRecord): boolean => {
  const { clock, createdMs } = job.context
  const { failedAtMs } = failed
  if (failedAtMs === undefined || !job.hasRole || !job.hasAttemptAfter(reopened(failed))) return false
  const isFromWrongClock = failedAtMs > clock.nowMs() + clockToleranceMs
  return failedAtMs < clock.unixMsAt(createdMs) || isFromWrongClock
}

const reopen$ = (job: Job, failed: RunRecord): Observable<never> =>
  job.context.nextTurn$.pipe(
    switchMap(() => job.write$(failed, reopened(failed))),
    retry({ delay: (cause) => job.pauseAfter$(cause) }),
  )
