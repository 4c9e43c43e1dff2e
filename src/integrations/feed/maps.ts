import { catchError, defer, EMPTY, filter, map, merge, type Observable, tap } from 'rxjs'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { ChangedKeys, type FeedPart, type MapReader } from './part.js'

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

/** The visible entries of some shared maps, under the names that the browser uses. */
export const mapsPart = (options: Readonly<Record<string, MapFeedOptions>>): FeedPart => {
  const mapOf = (name: string) => options[name] as MapFeedOptions
  const reader: MapReader = {
    list: 'maps',
    keys: (name) => {
      const { from, keys } = mapOf(name)
      return typeof keys === 'object' ? keys : from.keys()
    },
    get: (name, key) => {
      const { from, keys } = mapOf(name)
      return typeof keys === 'object' || permits(keys, key) ? from.get(key as never) : undefined
    },
  }
  const changed = new ChangedKeys(reader, Object.keys(options))
  const changes = Object.entries(options).map(([name, each]) =>
    changedKeys$(each).pipe(tap((key) => changed.add(name, key))),
  )
  // The first entries of a map are no changes.
  const arrivals = Object.entries(options).map(([name, { from }]) =>
    defer(() => (from.isReady ? EMPTY : from.ready())).pipe(
      catchError(() => EMPTY),
      tap(() => changed.addWhole(name)),
    ),
  )
  return {
    changes$: merge(...changes, ...arrivals),
    take: () => ({ changed: changed.take() }),
  }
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
