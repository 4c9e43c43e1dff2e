// Calls the user code of a job, and waits for its end.
import {
  catchError,
  defer,
  endWith,
  from,
  fromEvent,
  ignoreElements,
  isObservable,
  merge,
  Observable,
  of,
  type SchedulerLike,
  takeUntil,
  tap,
} from 'rxjs'
import { isThenable } from '../../lib/arguments.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { show } from '../../lib/show.js'
import type { JobEvent, JobRun, JobWork } from './types.js'

/** How an attempt has ended. */
export type AttemptOutcome = Pick<JobEvent, 'kind' | 'error'>

/** Does the work of one attempt. Emits the outcome, and never errors. */
export const outcome$ = (run: JobRun, work: JobWork, scheduler: SchedulerLike): Observable<AttemptOutcome> => {
  const work$ = defer(() => {
    run.signal.throwIfAborted() // a subscriber of `runs$` may have closed the jobs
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
 * Fails a test that advances virtual time synchronously while the job waits for a promise, because the job would stand still in silence.
 * The error comes from a timer, so the call that advances the time throws it. In real time, a promise always precedes that timer.
 */
const refuseStall$ = ({ name }: JobRun, scheduler: SchedulerLike): Observable<never> =>
  new Observable((subscriber) => {
    void Promise.resolve().then(() => subscriber.complete())
    return scheduler.schedule(() => {
      throw new Error(
        `the work of the job ${show(name)} returned a promise, which cannot settle while a test advances the time synchronously: ` +
          'use "await cluster.advanceByAsync(ms)" or "await cluster.runUntilAsync(...)"; in a marble test, let the work return an Observable',
      )
    }, 1)
  })

/** Completes or errors as the result of the work does. An abort unsubscribes from an Observable. A promise has to end by itself. */
const endOf$ = (result: unknown, signal: AbortSignal): Observable<never> => {
  if (isObservable(result)) {
    const aborted$ = fromEvent(signal, 'abort').pipe(tap(() => signal.throwIfAborted()))
    return result.pipe(ignoreElements(), takeUntil(aborted$))
  }
  return (isThenable(result) ? from(result) : of(result)).pipe(tap(refuseLazy), ignoreElements())
}

/** A result that does nothing until it is started would otherwise count as completed work. */
const refuseLazy = (result: unknown): void => {
  const object = Object(result) as { readonly [Symbol.toStringTag]?: string; readonly constructor?: { name: string } }
  const type = object[Symbol.toStringTag] ?? object.constructor?.name ?? ''
  const isEffect = Symbol.for('effect/Effect') in object || '~effect/Effect' in object
  const isLazy =
    typeof result === 'function' || isObservable(result) || isEffect || /^(Observable|(Async)?Generator)$/.test(type)
  if (!isLazy) return
  throw new TypeError(
    'the work has returned something that is never started, such as a function, a generator, an Effect, or an Observable that is not ' +
      'of RxJS or is inside a promise: start it in the work, and return a promise of its end',
  )
}
