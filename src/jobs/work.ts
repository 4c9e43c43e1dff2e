// Calls the functions of the application: the work of a job, and its lock.
import {
  catchError,
  defer,
  endWith,
  from,
  fromEvent,
  ignoreElements,
  isObservable,
  type Observable,
  of,
  takeUntil,
  tap,
} from 'rxjs'
import { isThenable } from '../lib/arguments.js'
import { inEmptyContext } from '../lib/async-context.js'
import type { JobEvent, JobLock, JobRun, JobWork } from './types.js'

/** How an attempt has ended. */
export type Outcome = Pick<JobEvent, 'kind' | 'error'>

/** Does the work of one attempt, under the lock if there is one. Emits the outcome, and never errors. */
export const outcome$ = (run: JobRun, work: JobWork, lock: JobLock | undefined): Observable<Outcome> => {
  const work$ = defer(() => {
    run.signal.throwIfAborted() // the node may have stopped while the lock waited
    const result = inEmptyContext(() => work(run))
    return endOf$(result, run.signal)
  })
  const thrown = (error: unknown): Outcome => ({ kind: run.signal.aborted ? 'aborted' : 'failed', error })
  if (lock === undefined) {
    return work$.pipe(
      endWith<Outcome>({ kind: 'completed' }),
      catchError((error: unknown) => of(thrown(error))),
    )
  }
  return defer(async (): Promise<Outcome> => {
    const call: { working?: Promise<void> } = {}
    const lockedWork = (): Promise<void> => {
      call.working ??= work$.forEach(() => undefined)
      call.working.catch(() => undefined) // the lock may not await it
      return call.working
    }
    try {
      await inEmptyContext(() => lock(run, lockedWork))
      await call.working
      return { kind: call.working === undefined ? 'locked' : 'completed' }
    } catch (error) {
      if (call.working === undefined) return { kind: 'aborted', error }
      await Promise.allSettled([call.working])
      return thrown(error)
    }
  })
}

/** Completes or errors as the result of the work does. An abort unsubscribes from an Observable. A promise has to end by itself. */
const endOf$ = (result: unknown, signal: AbortSignal): Observable<never> => {
  if (isObservable(result)) {
    const aborted$ = fromEvent(signal, 'abort').pipe(tap(() => signal.throwIfAborted()))
    return result.pipe(ignoreElements(), takeUntil(aborted$))
  }
  return (isThenable(result) ? from(result) : of(result)).pipe(tap(refuseLazy), ignoreElements())
}

/** A result that does nothing until somebody starts it would otherwise count as completed work. */
const refuseLazy = (result: unknown): void => {
  const object = Object(result) as { readonly [Symbol.toStringTag]?: string; readonly constructor?: { name: string } }
  const type = object[Symbol.toStringTag] ?? object.constructor?.name ?? ''
  const isEffect = Symbol.for('effect/Effect') in object || '~effect/Effect' in object
  const isLazy =
    typeof result === 'function' || isObservable(result) || isEffect || /^(Observable|(Async)?Generator)$/.test(type)
  if (!isLazy) return
  throw new TypeError(
    'the work has returned something that nobody starts, such as a function, a generator, an Effect, or an Observable that is not ' +
      'of RxJS or is inside a promise: start it in the work, and return a promise of its end',
  )
}
