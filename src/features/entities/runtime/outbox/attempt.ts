/** One attempt to deliver an event: the call of its handler, and the decision between success, retry and dead letter. */
import { AsyncLocalStorage } from 'node:async_hooks'
import {
  catchError,
  defer,
  endWith,
  finalize,
  from,
  ignoreElements,
  isObservable,
  map,
  Observable,
  of,
  Subject,
  switchMap,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import { isThenable } from '../../../../lib/arguments.js'
import { inEmptyContext } from '../../../../lib/async-context.js'
import { withSafeTeardown$ } from '../../../../lib/safe-teardown.js'
import { show } from '../../../../lib/show.js'
import type { Abandonment, RuntimeContext } from '../context.js'
import { Refusal } from '../../errors.js'
import type { EntityEvent, EventContext } from '../../types.js'
import { quarantineAfterCrashes } from '../quarantine.js'
import type { WaitingEvent } from '../record.js'

export interface Attempt {
  readonly id: string
  readonly event: WaitingEvent
  /** The earlier attempts of this event that have failed, and the runners that it has outlived. */
  readonly failures: number
  readonly crashes: number
  /** If so, the commands that the handler dispatches may exceed the limit of an outbox. */
  readonly isOutboxHalfFull: boolean
}

/** An event is `abandoned` when its dead letter is committed. */
export type AttemptResult =
  | { readonly kind: 'succeeded' | 'abandoned' }
  | { readonly kind: 'failed'; readonly attempt: number; readonly retryInMs: number }

/**
 * A handler may wait for a command that emits an event. If a full outbox refused that command, it could never drain, so
 * such commands have a higher limit. This storage recognizes those that bypass the `dispatch` of the handler's context.
 * Only the handlers of a half-full outbox run in it, because before Node 24 its first use
 * slows down all promises of the process.
 */
const backloggedHandler = new AsyncLocalStorage<true>()

export const isInBackloggedHandler = (): boolean => backloggedHandler.getStore() === true

/** Whether an event becomes a dead letter without a call of its handler. */
export const isQuarantined = (event: WaitingEvent, crashes: number): boolean =>
  event.isTimerNotice === true || crashes >= quarantineAfterCrashes

/** Emits one result, and never errors. Unsubscribing aborts the handler. */
export const attempt$ = (attempt: Attempt, context: RuntimeContext): Observable<AttemptResult> =>
  defer(() => {
    const { id, event, failures, crashes } = attempt
    const { retry, random, reports, addDeadLetter$, effectCounter, tracing, type } = context
    const totals = effectCounter.of(event.kind)
    const abandon$ = (abandonment: Abandonment): Observable<AttemptResult> => {
      totals.deadLetters += 1
      return addDeadLetter$(id, event, abandonment).pipe(map(() => ({ kind: 'abandoned' })))
    }
    if (isQuarantined(event, crashes)) {
      const thrown = new Error(`${quarantineAfterCrashes} processes were lost while they ran it`)
      return abandon$({ reason: 'quarantined', attempts: failures + quarantineAfterCrashes, thrown })
    }

    const attempts = failures + 1
    const isLastAttempt = failures >= retry.maxRetries
    const report = (thrown: unknown): void =>
      reports.noteFailure('entities-event-failed', `the handler of the event ${show(event.kind)}`, id, thrown)
    const handleFailure$ = (thrown: unknown): Observable<AttemptResult> => {
      if (thrown instanceof Refusal) return abandon$({ reason: 'refused', attempts, thrown })
      if (isLastAttempt) return abandon$({ reason: 'failed', attempts, thrown })
      totals.retries += 1
      report(thrown)
      return of({ kind: 'failed', attempt: attempts, retryInMs: retry.delayMs(attempts, random) })
    }
    const call = (controller: AbortController): unknown => {
      const about: EventContext = {
        id,
        key: event.key,
        sequence: event.originalSequence ?? event.sequence,
        isReplay: event.originalSequence !== undefined,
        attempt: attempts,
        isLastAttempt,
        dispatch: context.dispatch as EventContext['dispatch'],
        // Node creates the signal at its first use, which costs more than a short handler.
        get signal() {
          return controller.signal
        },
      }
      return context.handlers.get(event.kind)?.(JSON.parse(event.json) as EntityEvent, about)
    }
    const run$ = withTimeout$(call, report, context)
    const span = { type, id, kind: event.kind, key: event.key, attempt: attempts, traceparent: event.traceparent }
    totals.running += 1
    return inHandlerContext$(tracing?.handler$(span, run$) ?? run$, attempt).pipe(
      tap(() => {
        totals.succeeded += 1
      }),
      finalize(() => {
        totals.running -= 1
      }),
      map((): AttemptResult => ({ kind: 'succeeded' })),
      catchError(handleFailure$),
    )
  })

const inHandlerContext$ = <T>(run$: Observable<T>, { isOutboxHalfFull }: Attempt): Observable<T> =>
  new Observable((subscriber) => {
    const start = () => run$.subscribe(subscriber)
    return inEmptyContext(() => (isOutboxHalfFull ? backloggedHandler.run(true, start) : start()))
  })

/**
 * Emits when the handler has succeeded. The timeout aborts its signal and unsubscribes its Observable. A promise cannot
 * be cancelled, and a retry would run beside it, so a promise gets the same time again to settle.
 */
const withTimeout$ = (
  call: (controller: AbortController) => unknown,
  teardownFailed: (thrown: unknown) => void,
  { handlerTimeoutMs, scheduler }: RuntimeContext,
): Observable<unknown> =>
  defer(() => {
    const controller = new AbortController()
    const result = call(controller)
    if (!isThenable(result) && !isObservable(result)) return of(result)

    const timedOut = new Subject<never>()
    const abort = (): void => {
      const error = new Error(`it has not ended within ${handlerTimeoutMs} ms; see the option "handlerTimeoutMs"`)
      // An Observable may complete when the signal aborts, which must not count as a success.
      timedOut.error(error)
      controller.abort(error)
    }
    const givenUp$ = timer(handlerTimeoutMs, scheduler).pipe(
      tap(abort),
      switchMap(() => timer(handlerTimeoutMs, scheduler)),
      tap(() => {
        throw new Error(`it has not ended within ${2 * handlerTimeoutMs} ms, ignores its signal, and may still run`)
      }),
    )
    const end$ = (value: unknown): Observable<unknown> =>
      isObservable(value) ? withSafeTeardown$(value, teardownFailed).pipe(takeUntil(timedOut)) : of(value)
    const result$ = isThenable(result) ? from(result).pipe(switchMap(end$)) : end$(result)
    const bounded$ = result$.pipe(takeUntil(givenUp$))
    return bounded$.pipe(
      ignoreElements(),
      tap({ unsubscribe: () => controller.abort(new Error('the entities of this node were closed')) }),
      endWith(undefined),
    )
  })
