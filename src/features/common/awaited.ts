/* eslint-disable rxjs-x/finnish -- a result is usually not a stream */
import { defer, from, isObservable, type Observable, of, switchMap } from 'rxjs'
import { isThenable } from '../../lib/arguments.js'
import { withSafeTeardown$ } from '../../lib/safe-teardown.js'

/** What a function of the application may return: a value, a promise, an Observable, or a promise of an Observable. */
export type Awaitable<T> = T | Observable<T> | PromiseLike<T | Observable<T>>

/**
 * Calls the function at each subscription, and emits the values of its result. A thrown error becomes an error of the stream.
 *
 * @param teardownFailed Gets the error if the teardown of the application's Observable throws. It would otherwise reach whichever code
 * unsubscribes.
 */
export const awaited$ = <T>(call: () => Awaitable<T>, teardownFailed: (thrown: unknown) => void): Observable<T> =>
  withSafeTeardown$(
    defer(() => {
      const result = call()
      return isThenable(result) ? from(result).pipe(switchMap(valuesOf$<T>)) : valuesOf$(result)
    }),
    teardownFailed,
  )

const valuesOf$ = <T>(result: T | Observable<T>): Observable<T> => (isObservable(result) ? result : of(result))
