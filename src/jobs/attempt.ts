// What follows a claim. The node asks every live holder of the records, and each answers with the best claim that it knows. So of two
// rivals at least one learns of the other, and all nodes order claims alike. This needs no bound on latency. It is no consensus, though:
// each side of a partition confirms its own claim.
import {
  catchError,
  concat,
  defer,
  EMPTY,
  filter,
  ignoreElements,
  map,
  merge,
  NEVER,
  type Observable,
  of,
  switchMap,
  take,
  tap,
  timer,
} from 'rxjs'
import { formatDuration } from '../core/lib/clock.js'
import { messageOf, stackOf } from '../lib/show.js'
import { clockToleranceMs } from './cluster-clock.js'
import type { Job } from './job.js'
import type { RunRecord } from './records.js'
import { type Outcome, outcome$ } from './work.js'

/** A run that starts later than this is reported. */
const lateAfterMs = 5000
const dayMs = 86_400_000

/** Writes the claim, and does the work if the claim stands. Completes when the claim has lost, or its end is recorded. */
export const attempt$ = (job: Job, claim: RunRecord, controller: AbortController): Observable<unknown> => {
  const { replica, records, clock } = job.context
  return of(claim).pipe(
    tap(() => job.write(claim)),
    switchMap(() => replica.confirm$(job.key)),
    filter(() => records.isOwn(job.key) && records.last(job.key)?.state === 'claimed'),
    switchMap(() => {
      // Meanwhile the node may have begun to drain, and the answers may have corrected its time. It must not release its claim any
      // earlier, because that record would replace the claim of a rival that has won.
      if (job.mayRunHere && claim.atMs <= clock.nowMs() + clockToleranceMs) return run$(job, claim, controller)
      job.write({ ...claim, state: 'released', attempt: claim.attempt - 1 })
      return EMPTY
    }),
    catchError((cause: unknown) => job.pauseAfter$(cause)),
  )
}

/** Emits once, when the end of the work is recorded. */
const run$ = (job: Job, claim: RunRecord, controller: AbortController): Observable<unknown> => {
  const { gossip, space, records, clock, emit } = job.context
  const { lock, timeoutMs } = job.options
  const { atMs, attempt, nextMs = Infinity } = claim
  const id = job.idOf(atMs)
  const facts = { name: job.name, id, scheduledAt: new Date(job.schedule ? atMs : job.registeredAt), attempt }
  job.write({ ...claim, state: 'started' })
  const lateMs = job.schedule === undefined ? 0 : clock.nowMs() - atMs
  if (lateMs > lateAfterMs) job.report('job-late', `"${id}" starts ${formatDuration(lateMs)} late`)
  if (attempt > 1) job.report('job-repeated', `"${id}" starts as attempt ${attempt}: an earlier one was interrupted`)

  // A lock may have refused the other node, so with a lock this node goes on.
  const overtaken$ = records.changesOf$(job.key).pipe(
    filter(() => lock === undefined && !records.isOwn(job.key)),
    tap(() => controller.abort()),
  )
  const reminders$ = timer(Math.min(Math.max(0, nextMs - clock.nowMs()) + 60_000, dayMs), dayMs, space.scheduler).pipe(
    tap(() => job.report('job-late', `"${id}" still runs, and later runs wait for it: give the job a "timeoutMs"`)),
    tap(() => job.write({ ...claim, state: 'started' })), // so that the record does not expire
  )
  const timeout: Outcome = {
    kind: 'failed',
    error: new Error(`the work took longer than "timeoutMs", ${timeoutMs} ms`),
  }
  const timedOut$ = timeoutMs === undefined ? NEVER : timer(timeoutMs, space.scheduler).pipe(map(() => timeout))
  const stopped$ = concat(gossip.status$.pipe(ignoreElements()), of<Outcome>({ kind: 'aborted' }))
  const work$ = defer(() => {
    emit({ ...facts, kind: 'started' })
    return outcome$({ ...facts, signal: controller.signal }, job.work, lock, space.scheduler)
  })
  return merge(merge(overtaken$, reminders$).pipe(ignoreElements()), timedOut$, stopped$, work$).pipe(
    take(1),
    tap((outcome) => {
      if (outcome === timeout) controller.abort(outcome.error)
      if (gossip.status !== 'stopped') recordEnd(job, claim, outcome, controller.signal)
      emit({ ...facts, ...outcome })
    }),
  )
}

const recordEnd = (job: Job, claim: RunRecord, { kind, error }: Outcome, signal: AbortSignal): void => {
  job.thrown = error
  if (kind === 'failed') return job.fail(claim, messageOf(error), stackOf(error))
  if (kind === 'locked' && claim.attempt > 1) {
    return job.fail(claim, 'an attempt was interrupted, and the lock refuses another: check whether it is complete')
  }
  if (kind !== 'aborted') return job.write({ ...claim, state: 'completed' })
  // After a partition, a release would replace the claim of the rival for which this node has given up the run.
  if (!job.context.records.isOwn(job.key)) return
  if (signal.aborted) return job.write({ ...claim, state: 'released' })
  const { atMs, attempt, interruptions } = claim
  job.report('job-failed', `the lock of "${job.idOf(atMs)}" failed in attempt ${attempt}: ${stackOf(error)}`)
  job.write({ ...claim, state: 'released', interruptions: interruptions + 1, error: 'the lock failed' })
}
