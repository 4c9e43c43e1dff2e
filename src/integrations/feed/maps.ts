import { catchError, defer, EMPTY, filter, map, merge, type Observable, tap } from 'rxjs'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import type { Backlog, FeedMap } from './backlog.js'

/** A shared map in a feed. */
export interface MapFeedOptions {
  /** The result of `createSharedMap`. */
  readonly from: {
    readonly isReady: boolean
    ready(): Promise<void>
    get(key: never): unknown
    value$(key: never): Observable<unknown>
    keys(): Iterable<string>
    readonly changes$: Observable<{ readonly key: string }>
  }
  /**
   * The keys that this browser may see: a list, `'all'`, or a synchronous test that returns `true` for them. It learns nothing about
   * other keys.
   */
  readonly keys: readonly string[] | 'all' | ((key: string) => boolean)
}

/** Only `true` from a test permits a key: JavaScript may return anything, such as a promise. */
export const permits = (keys: MapFeedOptions['keys'], key: string): boolean =>
  keys === 'all' || (typeof keys === 'function' ? (keys(key) as unknown) === true : keys.includes(key))

/** Adds the visible entries of a shared map to the backlog, and then emits whenever it adds a change. */
export const followMap$ = (name: string, options: MapFeedOptions, backlog: Backlog): Observable<unknown> => {
  const { from, keys } = options
  const visible: FeedMap = {
    list: 'maps',
    name,
    keys: () => (typeof keys === 'object' ? keys : from.keys()),
    get: (key) => (typeof keys === 'object' || permits(keys, key) ? from.get(key as never) : undefined),
  }
  backlog.addMap(visible)
  // The first entries of a map are no changes.
  const ready$ = defer(() => (from.isReady ? EMPTY : from.ready())).pipe(catchError(() => EMPTY))
  return merge(
    changedKeys$(options).pipe(tap((key) => backlog.addKey(visible, key))),
    ready$.pipe(tap(() => backlog.addMap(visible))),
  )
}

/** With a list of keys, a change of the map does no work for other keys. */
const changedKeys$ = ({ from, keys }: MapFeedOptions): Observable<string> =>
  typeof keys === 'object'
    ? merge(...keys.map((key) => from.value$(key as never).pipe(map(() => key))))
    : from.changes$.pipe(
        inContextOfSubscriber(),
        map(({ key }) => key),
        filter((key) => permits(keys, key)),
      )
