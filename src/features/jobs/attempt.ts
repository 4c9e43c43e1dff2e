// A single attempt at a run: claim it, call the job's function while holding the lease, and record the outcome.
import {
  catchError,
  concat,
  defer,
  EMPTY,
  endWith,
  filter,
  from,
  fromEvent,
  ignoreElements,
  map,
  merge,
  mergeMap,
  NEVER,
  Observable,
  of,
  type SchedulerLike,
  switchMap,
  take,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import { adopted$, isLazy, isStream, isThenable } from '../../lib/awaited.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { formatDuration } from '../../lib/pure/clock.js'
import { perform } from '../../lib/pure/operators.js'
import { messageOf, show, stackOf } from '../../lib/show.js'
import { clockToleranceMs } from '../common/cluster-clock.js'
import type { Job, Lease } from './job.js'
import { interrupted, reopened, type RunRecord } from './record.js'
import type { JobEvent, JobRun, JobWork } from './types.js'

type AttemptOutcome = Pick<JobEvent, 'kind' | 'error'>

/** A run is reported as `job-late` if its start is delayed by more than this. */
const lateAfterMs = 5000
/** How long an attempt may delay the next run before we report it. The report repeats daily. */
const overrunMs = 60_000
const dayMs = 86_400_000

/** Makes one attempt at a run. Completes when we fail to claim the run or have recorded its outcome. Never errors. */
export const attempt$ = (job: Job, claim: RunRecord, controller: AbortController): Observable<unknown> => {
  const { backend, clock } = job.context
  const started: RunRecord = { ...claim, state: 'started' }
  return backend.claim$(job, claim).pipe(
    switchMap((lease) => {
      // Check again that we may run the job. While the claim was in progress, we may have started draining or had our
      // clock corrected by peers. If so, we release the claim by writing a `pending` record. We can't release it any
      // earlier, because `pending` supersedes `claimed`, so the write could overwrite another node's winning claim.
      if (job.mayRunHere && claim.atMs <= clock.nowMs() + clockToleranceMs) return run$(job, started, lease, controller)
      return job.write$(started, { ...claim, state: 'pending', attempt: claim.attempt - 1 })
    }),
    catchError((cause: unknown) => job.pauseAfter$(cause)),
  )
}

const run$ = (job: Job, started: RunRecord, lease: Lease, controller: AbortController): Observable<never> => {
  const { gossip, namespace, records, emit } = job.context
  const { timeoutMs } = job.options
  const { signal } = controller
  const { atMs, attempt } = started
  const run = {
    name: job.name,
    id: job.idOf(atMs),
    scheduledAt: new Date(job.schedule ? atMs : job.registeredAt),
    attempt,
  }

  // We abort an attempt that loses its lease so that it doesn't overlap the next attempt. The final attempt has no
  // successor, so it keeps running, unless another node has claimed the same run or could restart it (see `mayReopen`
  // in once.ts).
  const isLast = !job.hasAttemptAfter(interrupted(started, { isGraceful: false }))
  const mayBeReopened = job.schedule === undefined && job.hasAttemptAfter(reopened(started))
  const expired$ = lease.expired$.pipe(filter(() => !isLast || mayBeReopened))
  const preempted$ = records
    .changesOf$(job.key)
    .pipe(filter(() => !records.isOwn(job.key) && (!isLast || records.last(job.key)?.atMs === atMs)))
  const leaseLost = new Error('this node lost its lease on the run, so another node may repeat it')
  const aborts$ = merge(expired$, preempted$).pipe(perform(() => controller.abort(leaseLost)))
  const timeout: AttemptOutcome = {
    kind: 'failed',
    error: new Error(`the job took longer than "timeoutMs" (${timeoutMs} ms)`),
  }
  const timedOut$ = timeoutMs === undefined ? NEVER : timer(timeoutMs, namespace.scheduler).pipe(map(() => timeout))
  const stopped$ = concat(gossip.status$.pipe(ignoreElements()), of<AttemptOutcome>({ kind: 'aborted' }))
  const work$ = defer(() => {
    reportStart(job, started)
    emit({ ...run, kind: 'started' })
    return outcome$({ ...run, signal }, job.work, namespace.scheduler)
  })

  const record$ = ({ kind, error }: AttemptOutcome): Observable<never> => {
    if (gossip.status === 'stopped') return EMPTY
    // If our lease expired during the final attempt, a peer may have recorded the run as failed. A store write is
    // dropped if the row is newer than `previous`, so we pass that failure as `previous` to let a success replace it.
    const previous: RunRecord = isLast ? { ...started, state: 'failed' } : started
    if (kind === 'completed') return job.write$(previous, { ...started, state: 'completed' })
    if (kind === 'failed') return job.failAttempt$(started, messageOf(error), stackOf(error))
    // If another node preempted us, as can happen after a partition, don't overwrite its claim.
    if (!records.isOwn(job.key)) return EMPTY
    return job.write$(started, interrupted(started, { isGraceful: signal.reason !== leaseLost }))
  }
  const emit$ = (outcome: AttemptOutcome): Observable<never> => of({ ...run, ...outcome }).pipe(perform(emit))

  return merge(aborts$, reportOverrun$(job, started), timedOut$, stopped$, work$).pipe(
    take(1),
    tap((outcome) => {
      job.thrown = outcome.error
      if (outcome === timeout) controller.abort(outcome.error)
    }),
    // Start the write before emitting, because a subscriber may stop the node.
    switchMap((outcome) => merge(record$(outcome), emit$(outcome))),
  )
}

/**
 * Reports an attempt that starts late or repeats an earlier attempt. Attempts scheduled by the `retry` option are
 * expected, so they aren't reported.
 */
const reportStart = (job: Job, { atMs, attempt, failures }: RunRecord): void => {
  const id = job.idOf(atMs)
  const lateMs = job.schedule === undefined || failures > 0 ? 0 : job.context.clock.nowMs() - atMs
  if (lateMs > lateAfterMs) job.report('job-late', `"${id}" is starting ${formatDuration(lateMs)} late`)
  const cause = job.schedule === undefined ? 'was interrupted or failed' : 'was interrupted'
  if (attempt > failures + 1)
    job.report('job-repeated', `"${id}" is starting attempt ${attempt} because an earlier attempt ${cause}`)
}

const reportOverrun$ = (job: Job, { atMs, nextMs = Infinity }: RunRecord): Observable<never> => {
  const { namespace, clock } = job.context
  const firstMs = Math.min(Math.max(0, nextMs - clock.nowMs()) + overrunMs, dayMs)
  const message = `"${job.idOf(atMs)}" is still running and blocking later runs; set "timeoutMs" on the job`
  return timer(firstMs, dayMs, namespace.scheduler).pipe(perform(() => job.report('job-late', message)))
}

/** Calls the job's function and emits the outcome. Never errors. */
const outcome$ = (run: JobRun, work: JobWork, scheduler: SchedulerLike): Observable<AttemptOutcome> => {
  const work$ = defer(() => {
    run.signal.throwIfAborted() // a `runs$` subscriber may have called `close`
    const result = inEmptyContext(() => work(run))
    const end$ = endOf$(result, run.signal)
    return isThenable(result) ? merge(refuseStall$(run, scheduler), end$) : end$
  })
  return work$.pipe(
    endWith<AttemptOutcome>({ kind: 'completed' }),
    catchError((error: unknown) => of<AttemptOutcome>({ kind: run.signal.aborted ? 'aborted' : 'failed', error })),
  )
}

/**
 * Fails a test that advances virtual time synchronously while a job is waiting on a promise. Promise callbacks can't
 * run during a synchronous call, so the job would silently hang. We throw from a timer, so the error surfaces in the
 * call that advances time. In real time, the microtask always cancels the timer first.
 */
const refuseStall$ = ({ name }: JobRun, scheduler: SchedulerLike): Observable<never> =>
  new Observable((subscriber) => {
    void Promise.resolve().then(() => subscriber.complete())
    return scheduler.schedule(() => {
      throw new Error(
        `job ${show(name)} returned a promise, which cannot settle while a test advances time synchronously; ` +
          'use "await cluster.advanceByAsync(ms)" or "await cluster.runUntilAsync(...)", or return an Observable in a marble test',
      )
    }, 1)
  })

/**
 * Waits for the job's result to complete or fail. If the job is aborted, we can unsubscribe from an Observable, but we
 * have to wait for a promise to settle.
 */
const endOf$ = (result: unknown, signal: AbortSignal): Observable<never> => {
  if (isStream(result)) {
    const aborted$ = fromEvent(signal, 'abort').pipe(tap(() => signal.throwIfAborted()))
    return adopted$(result).pipe(ignoreElements(), takeUntil(aborted$))
  }
  if (!isThenable(result)) return from([result]).pipe(tap(refuseLazy), ignoreElements())
  const follow$ = (value: unknown): Observable<never> => {
    if (isStream(value)) signal.throwIfAborted() // don't start more work for an aborted run
    return endOf$(value, signal)
  }
  return from(Promise.resolve(result)).pipe(mergeMap(follow$))
}

/**
 * Throws if the result is lazy. Otherwise, work that never ran would count as completed. Because that's permanent, jobs
 * also reject functions and Effects, which other callbacks may return by chance (an unsubscribe function, a fiber).
 */
const refuseLazy = (result: unknown): void => {
  const object = Object(result) as object
  const isEffect = Symbol.for('effect/Effect') in object || '~effect/Effect' in object
  if (typeof result !== 'function' && !isEffect && !isLazy(result)) return
  throw new TypeError(
    'the job returned a lazy value that was never started, such as a function, a generator, an Effect ' +
      'or a non-RxJS Observable; run it inside the job and return a promise that settles when it finishes',
  )
}
