import { from, ignoreElements, Observable } from 'rxjs'
import { hasMethod, isThenable } from '../lib/arguments.js'
import { ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'
import type { Work } from './lifecycle-types.js'

/** Completes or errors as the work does. Throws for arguments that only JavaScript lets through, such as an async function. */
export const endOf$ = (method: 'delayReady' | 'delayLeave', name: string, work: Work): Observable<never> => {
  if (typeof name !== 'string' || !(isThenable(work) || hasMethod(work, 'subscribe'))) {
    throw new ValueError(
      `${method} takes a name and a promise or an Observable, like ${method}('cache', cache.load()), not ${show([name, work])}`,
    )
  }
  const work$ = isThenable(work) ? from(work) : new Observable((subscriber) => work.subscribe(subscriber))
  return work$.pipe(ignoreElements())
}
