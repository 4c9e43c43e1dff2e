import { defer, type Observable, of, retry, timer } from 'rxjs'
import { messageOf } from '../../../lib/show.js'
import type { Namespace } from '../contract/types.js'

/**
 * Performs a background write, where there's no caller to throw to, and emits once it succeeds. If the node has no room
 * for the value, reports the first failure and retries every second.
 */
export const written$ = (namespace: Namespace, write: () => unknown): Observable<unknown> => {
  const pause$ = (cause: unknown, count: number): Observable<unknown> => {
    if (count === 1)
      namespace.report({ kind: 'limit-exceeded', message: `${messageOf(cause)}; this node will keep retrying` })
    return timer(1000, namespace.scheduler)
  }
  return defer(() => of(write())).pipe(retry({ delay: pause$ }))
}
