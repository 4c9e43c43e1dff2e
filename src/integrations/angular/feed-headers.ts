// Calls the application's `headers` function, and decides when its result calls for a new connection.
import { effect, type Injector, NgZone, runInInjectionContext, untracked } from '@angular/core'
import {
  catchError,
  concatMap,
  defer,
  EMPTY,
  filter,
  map,
  NEVER,
  Observable,
  of,
  startWith,
  Subject,
  switchMap,
  tap,
  throwError,
  throwIfEmpty,
  timer,
} from 'rxjs'
import { type Awaitable, awaited$ } from '../../lib/awaited.js'
import { backoffMs } from '../../lib/pure/backoff.js'
import { reconnectBackoff } from './server-sent-events.js'

/** Headers by lowercase name. */
export type HeaderValues = Readonly<Record<string, string>>

/** What a call of `headers` produced. `values` is missing if it failed. */
interface Outcome {
  readonly values?: HeaderValues
  readonly error?: unknown
}

/** A reason to open a new connection. */
export interface HeadersChange {
  /** Returns the headers for each connection attempt. */
  readonly headers: () => Observable<HeaderValues>
  /** Whether `headers` failed, so that we don't know what changed. */
  readonly hasFailed: boolean
}

/**
 * A change that comes within this time of the last result may have been caused by `headers` itself, for example through
 * a loading flag that it both reads and sets.
 */
const echoMs = 1000

/** How many such changes in a row we follow before we suspect a loop. */
const maxEchoes = 2

/**
 * Emits on subscription, and then whenever the headers differ from those of the current connection. We learn of new
 * headers from the signals that `read` uses, and from its Observable's later values.
 */
export const headersChanges$ = (read: () => Awaitable<HeaderValues>, injector: Injector): Observable<HeadersChange> =>
  defer(() => {
    const given$ = awaited$(() => runInInjectionContext(injector, read))
    const call$ = outsideZone$(given$, injector.get(NgZone)).pipe(
      throwIfEmpty(),
      map((values): HeaderValues => Object.fromEntries(new Headers(values))),
    )
    /** Unset while a connection attempt is waiting for its headers. */
    let sent: HeaderValues | undefined

    // The first attempt reuses the result that we already have, since a call may be slow or use up a ticket.
    const changeTo = (first$: Observable<HeaderValues>, hasFailed: boolean): HeadersChange => {
      const unused = [first$]
      const headers = (): Observable<HeaderValues> => {
        sent = undefined
        return (unused.pop() ?? call$).pipe(
          tap((values) => {
            sent = values
          }),
        )
      }
      return { headers, hasFailed }
    }
    const changeOf = ({ values, error }: Outcome): HeadersChange =>
      changeTo(values === undefined ? throwError(() => error as Error) : of(values), values === undefined)
    return outcomes$(call$, injector, () => sent).pipe(
      map(changeOf),
      // Start an attempt right away, so that its timeout applies if the first call hangs.
      startWith(changeTo(NEVER, false)),
    )
  })

/**
 * Calls `headers` again whenever a signal that it read changes, and emits the outcomes that differ from what was sent.
 *
 * A function that changes its own signals would never come to rest, so we back off. If it also returns a fresh ticket
 * each time, we ignore that header, but still notice one that changes and then keeps its value.
 */
const outcomes$ = (
  call$: Observable<HeaderValues>,
  injector: Injector,
  sentNow: () => HeaderValues | undefined,
): Observable<Outcome> => {
  const signalChanges = new Subject<void>()
  let echoes = 0
  /** `Infinity` while a call is pending. */
  let resultAtMs = Infinity
  let isCallDue = false
  let latest: HeaderValues | undefined

  const outcome$ = call$.pipe(
    map((values): Outcome => ({ values })),
    // The connection already has its headers if an Observable fails after its first value.
    catchError((error: unknown) => (resultAtMs === Infinity ? of({ error }) : EMPTY)),
  )
  const countChange = (): void => {
    echoes = performance.now() - resultAtMs < echoMs ? echoes + 1 : 0
  }
  const pause$ = (): Observable<unknown> => {
    isCallDue = true
    countChange()
    return timer(echoes > maxEchoes ? backoffMs(echoes - maxEchoes, reconnectBackoff) : 0)
  }
  const callAndFollow$ = (): Observable<Outcome> => {
    isCallDue = false
    resultAtMs = Infinity
    return tracked$(outcome$, injector, () => signalChanges.next()).pipe(
      switchMap((outcome) => (isRefusedInEffect(outcome.error) ? outcome$ : of(outcome))),
      tap(() => {
        if (resultAtMs !== Infinity) countChange()
        resultAtMs = performance.now()
      }),
    )
  }
  /** During a suspected loop, passes an outcome only if a new value has repeated, or nothing else changes for a while. */
  const whenSettled$ = (outcome: Outcome): Observable<Outcome> => {
    const { values } = outcome
    const sent = sentNow()
    const before = latest
    latest = values
    if (echoes <= maxEchoes || values === undefined || sent === undefined) return of(outcome)
    if (changedNames(sent, values).some((name) => values[name] === before?.[name])) return of(outcome)
    return timer(echoMs).pipe(
      filter(() => !isCallDue && resultAtMs !== Infinity),
      map(() => outcome),
    )
  }
  const isNews = ({ values }: Outcome): boolean => {
    const sent = sentNow()
    return values === undefined || sent === undefined || changedNames(sent, values).length > 0
  }
  return signalChanges.pipe(
    concatMap(pause$),
    startWith(undefined),
    switchMap(callAndFollow$),
    switchMap(whenSettled$),
    filter(isNews),
  )
}

/**
 * Subscribes to `source$` inside an effect, and calls `onChange` once if a signal that it read then changes. Stays
 * open after `source$` completes, to keep the effect alive.
 */
const tracked$ = <T>(source$: Observable<T>, injector: Injector, onChange: () => void): Observable<T> =>
  new Observable((subscriber) => {
    let hasSubscribed = false
    const run = (): void => {
      if (hasSubscribed) return untracked(onChange)
      hasSubscribed = true
      subscriber.add(source$.subscribe((value) => untracked(() => subscriber.next(value))))
    }
    const watcher = untracked(() => effect(run, { injector }))
    return () => watcher.destroy()
  })

/** Emits outside Angular's zone, so that the requests and timers we start in response let the app become stable. */
const outsideZone$ = <T>(source$: Observable<T>, zone: NgZone): Observable<T> =>
  new Observable((subscriber) =>
    source$.subscribe({
      next: (value) => zone.runOutsideAngular(() => subscriber.next(value)),
      error: (error: unknown) => zone.runOutsideAngular(() => subscriber.error(error)),
      complete: () => zone.runOutsideAngular(() => subscriber.complete()),
    }),
  )

/** Whether this is NG0602. In development builds, `toObservable` and `toSignal` refuse to run inside an effect. */
const isRefusedInEffect = (error: unknown): boolean => (error as { code?: unknown } | undefined)?.code === -602

export const changedNames = (before: HeaderValues, after: HeaderValues): string[] =>
  Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name])
