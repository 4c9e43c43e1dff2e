// Uses or refuses what application callbacks return. This file also runs in browsers, so it must not load Node modules.
/* eslint-disable rxjs-x/finnish -- a result is usually not a stream */
import { defer, from, isObservable, noop, Observable, switchMap } from 'rxjs'
import { withSafeTeardown$ } from './safe-teardown.js'

/** What an application callback can return: a value, a promise, an Observable or a promise of an Observable. */
export type Awaitable<T> = T | Observable<T> | PromiseLike<T | Observable<T>>

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'

/**
 * Calls `call` on each subscription and emits whatever its result produces. If it throws, the stream errors.
 *
 * @param teardownFailed Called if the application's Observable throws during teardown. Without it, the error would be
 * thrown at the code that unsubscribes. By default, it's ignored.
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

/**
 * Like `isObservable`, but rejects the automatic mocks that NestJS tests often use. They have every method, and we'd
 * wait forever for one to complete. To recognize an Observable from another copy of RxJS, we rely on an empty
 * `pipe` returning the Observable itself.
 */
export const isStream = (value: unknown): value is Observable<unknown> =>
  value instanceof Observable || (isObservable(value) && value.pipe() === value)

// `of` would mistake a result with a `schedule` method for a scheduler.
const valuesOf$ = <T>(result: T | Observable<T>): Observable<T> => (isStream(result) ? result : from([result]))

/** Calls `call` immediately, and settles when the work that it returns has finished. */
export const finished = (call: () => unknown): Promise<void> => awaited$(call).forEach(noop)

/**
 * Returns the result of a callback that we can't wait for, or throws a `TypeError` if it's a promise or an Observable.
 * Both are truthy and serialize to an object, so they would otherwise pass for an answer.
 *
 * @param subject Names the callback in the error message.
 */
export const synchronous = <T>(subject: string, result: T, advice = 'return the result directly'): T => {
  if (!isThenable(result) && !isObservable(result)) return result
  Promise.resolve(result).catch(noop) // nobody else will handle a rejection, which would crash the process
  const kind = isThenable(result) ? 'a promise' : 'an Observable'
  throw new TypeError(`${subject} must be synchronous, but it returned ${kind}; ${advice}`)
}

/** Whether this is a function that isn't declared `async`. Unlike `util.types`, the tag also works for a bound method. */
export const isSynchronous = (test: unknown): boolean =>
  typeof test === 'function' && Reflect.get(test, Symbol.toStringTag) !== 'AsyncFunction'
