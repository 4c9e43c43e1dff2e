/* eslint-disable rxjs-x/finnish -- a result is usually not a stream */
import { defer, from, isObservable, noop, type Observable, of, switchMap } from 'rxjs'
import { isThenable } from './arguments.js'
import { withSafeTeardown$ } from './safe-teardown.js'

/** What an application callback can return: a value, a promise, an Observable or a promise of an Observable. */
export type Awaitable<T> = T | Observable<T> | PromiseLike<T | Observable<T>>

/**
 * Calls `call` on each subscription and emits whatever its result produces. If it throws, the stream errors.
 *
 * @param teardownFailed Called if the application's Observable throws during teardown. Without it, the error would be
 * thrown at whoever unsubscribes. By default, it's ignored.
 */
export const awaited$ = <T>(
  call: () => Awaitable<T>,
  teardownFailed: (thrown: unknown) => void = noop,
): Observable<T> =>
  withSafeTeardown$(
    defer(() => {
      const result = call()
      // `from` alone would fail on a thenable whose `then` returns nothing.
      return isThenable(result) ? from(Promise.resolve(result)).pipe(switchMap(valuesOf$<T>)) : valuesOf$(result)
    }),
    teardownFailed,
  )

const valuesOf$ = <T>(result: T | Observable<T>): Observable<T> => (isObservable(result) ? result : of(result))
