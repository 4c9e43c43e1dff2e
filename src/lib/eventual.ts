/* eslint-disable rxjs-x/finnish -- a result is usually not a stream */
import { defer, isObservable, mergeMap, type Observable, of } from 'rxjs'
import { isThenable } from './arguments.js'

/** What a function of the application may return: a value, a promise, an Observable, or a promise of an Observable. */
export type Eventual<T> = T | Observable<T> | PromiseLike<T | Observable<T>>

/** Calls the function at each subscription, and emits its value or the values of its Observable. A throw or a rejection is an error. */
export const eventual$ = <T>(call: () => Eventual<T>): Observable<T> =>
  defer(() => {
    const result = call()
    return isThenable(result) ? result : of(result)
  }).pipe(mergeMap((result) => (isObservable(result) ? result : of(result))))
