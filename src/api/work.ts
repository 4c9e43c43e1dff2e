import { from, ignoreElements, isObservable, type Observable } from 'rxjs'
import { ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'
import type { Work } from './lifecycle-types.js'

/** Completes or errors as the work does. Throws for arguments that only JavaScript lets through, such as an async function. */
export const endOf$ = (method: 'delayReady' | 'delayLeave', name: string, work: Work): Observable<never> => {
  const isWork = isObservable(work) || typeof (work as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
  if (typeof name === 'string' && isWork) return from(work).pipe(ignoreElements())
  throw new ValueError(
    `${method} takes a name and a promise or an Observable, like ${method}('cache', cache.load()), not ${show([name, work])}`,
  )
}
