/* eslint-disable rxjs-x/finnish -- a result is usually not a stream */
import { defer, from, isObservable, type Observable, of, switchMap } from 'rxjs'
import { isThenable } from '../../lib/arguments.js'
import { withSafeTeardown$ } from '../../lib/safe-teardown.js'

/** What an application callback can return: a value, a promise, an Observable or a promise of an Observable. */
export type Awaitable<T> = T | Observable<T> | PromiseLike<T | Observable<T>>

/**
 * Calls `call` on each subscription and emits whatever its result produces. If it throws, the stream errors.
 *
 * @param teardownFailed Called if the application's Observable throws during teardown. Without it, the error would be
 * thrown at whoever unsubscribes.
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
