import { catchError, defer, EMPTY, filter, map, merge, type Observable, tap } from 'rxjs'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { ChangedKeys, entriesOf, type FeedPart, type MapReader } from './part.js'

/** A shared map in a feed. Its values must be JSON. */
export interface MapFeedOptions {
  /** The result of `createSharedMap`. */
  readonly from: {
    readonly isReady: boolean
    ready(): Promise<void>
    get(key: never): unknown
    value$(key: never): Observable<unknown>
    entries(): ReadonlyMap<string, unknown>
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
  const maps = new Map(Object.entries(options).map(([name, each]) => [name, visibleMap(each)]))
  const reader: MapReader = {
    get: (name, key) => options[name]?.from.get(key as never),
    entries: (name) => maps.get(name)?.entries() ?? [],
  }
  const changed = new ChangedKeys(reader, maps.keys())
  const changes = [...maps].map(([name, { changes$ }]) => changes$.pipe(tap((key) => changed.add(name, key))))
  // The first entries of a map are no changes.
  const arrivals = Object.entries(options).map(([name, { from }]) =>
    defer(() => (from.isReady ? EMPTY : from.ready())).pipe(
      catchError(() => EMPTY),
      tap(() => changed.addWhole(name)),
    ),
  )
  return {
    changes$: merge(...changes, ...arrivals),
    take: () => ({ maps: changed.take() }),
  }
}

interface VisibleMap {
  readonly entries: () => Iterable<readonly [string, unknown]>
  /** The keys that change. */
  readonly changes$: Observable<string>
}

/** With a list of keys, neither the snapshot nor a change of the map does any work for other keys. */
const visibleMap = ({ from, keys }: MapFeedOptions): VisibleMap =>
  typeof keys !== 'object'
    ? {
        entries: () => [...from.entries()].filter(([key]) => permits(keys, key)),
        changes$: from.changes$.pipe(
          inContextOfSubscriber(),
          map(({ key }) => key),
          filter((key) => permits(keys, key)),
        ),
      }
    : {
        entries: () => entriesOf(keys, (key) => from.get(key as never)),
        changes$: merge(...keys.map((key) => from.value$(key as never).pipe(map(() => key)))),
      }
