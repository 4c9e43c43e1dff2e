// Uses or refuses what application callbacks return. This file also runs in browsers, so it must not load Node modules.
/* eslint-disable rxjs-x/finnish -- a result is usually not a stream */
import { defer, from, isObservable, noop, Observable, switchMap } from 'rxjs'
import { withSafeTeardown$ } from './safe-teardown.js'

/** What an application callback can return: a value, a promise, an Observable or a promise of an Observable. */
export type Awaitable<T> = T | Observable<T> | PromiseLike<T | Observable<T>>

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'

/**
 * Calls `call` on each subscription and emits whatever its result produces. If it throws, or returns a lazy value that
 * we can't start, the stream errors.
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
 * Whether the value's class has the method that Observable libraries use to recognize each other. We check the
 * prototype because the automatic mocks that NestJS tests often use appear to have every method themselves.
 */
const isInteroperable = (value: unknown): boolean => {
  const prototype = Object(Object.getPrototypeOf(Object(value))) as object
  // `Symbol.observable` only exists once a library has polyfilled it.
  return '@@observable' in prototype || Symbol.observable in prototype
}

/** Whether this is an Observable from any copy of RxJS. Rejects automatic mocks, which would never complete. */
export const isStream = (value: unknown): value is Observable<unknown> =>
  value instanceof Observable || (isObservable(value) && isInteroperable(value))

/** Wraps an Observable from another copy of RxJS. `from` would reject it if only one copy saw `Symbol.observable`. */
export const adopted$ = <T>(stream$: Observable<T>): Observable<T> =>
  stream$ instanceof Observable
    ? stream$
    : new Observable((subscriber) => (stream$ as Observable<T>).subscribe(subscriber))

const lazyTags = new Set<unknown>(['Generator', 'AsyncGenerator', 'Iterator Helper', 'Observable'])

/**
 * Whether a result is a generator or another library's Observable. Stores and actors are interoperable too, but they're
 * already running. Unlike streams, they have no operators.
 */
export const isLazy = (result: unknown): boolean => {
  if (typeof result !== 'object' || result === null) return false
  if (lazyTags.has(Reflect.get(result, Symbol.toStringTag))) return true
  if ((result.constructor as { name: string } | undefined)?.name === 'Observable') return true
  return isInteroperable(result) && ('map' in result || 'pipe' in result)
}

/** Throws if a callback's result is lazy. Otherwise, work that never ran would count as finished. */
export const refuseLazy = <T>(result: T): T => {
  if (!isLazy(result)) return result
  throw new TypeError(
    'the callback returned a lazy value that was never started, such as a generator or a non-RxJS Observable; ' +
      'run it inside the callback and return a promise that settles when it finishes',
  )
}

// `of` would mistake a result with a `schedule` method for a scheduler.
const valuesOf$ = <T>(result: T | Observable<T>): Observable<T> =>
  isStream(result) ? adopted$(result) : from([refuseLazy(result)])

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
