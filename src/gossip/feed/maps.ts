import { types } from 'node:util'
import { catchError, defer, EMPTY, filter, isObservable, map, merge, type Observable, tap } from 'rxjs'
import { anything, checkOptions, checkValue, type Rule, where } from '../../lib/arguments.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { ConfigError } from '../../lib/errors.js'
import { show } from '../../lib/show.js'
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
    readonly changes$: Observable<{ readonly key: string; readonly value: unknown }>
  }
  /**
   * The keys that this browser may see: a list, `'all'`, or a synchronous test that returns `true` for them. It learns nothing about
   * other keys, including those for which the test throws.
   */
  readonly keys: readonly string[] | 'all' | ((key: string) => boolean)
}

/** Runs a filter of the application. If the filter throws, the result is `false`, which hides the entry. */
export type FilterGuard = <T>(runFilter: () => T) => T | false

/** Only `true` from a test permits a key: JavaScript may return anything, such as a promise. */
export const permits = (keys: MapFeedOptions['keys'], key: string): boolean =>
  keys === 'all' || (typeof keys === 'function' ? (keys(key) as unknown) === true : keys.includes(key))

/** Adds the visible entries of a shared map to the backlog, and then emits whenever it adds a change. */
export const followMap$ = (name: string, options: MapFeedOptions, backlog: Backlog, guard: FilterGuard) => {
  const { from, keys } = options
  const isVisible = (key: string): boolean => typeof keys === 'object' || guard(() => permits(keys, key))
  const visible: FeedMap = {
    list: 'maps',
    name,
    keys: () => (typeof keys === 'object' ? keys : from.keys()),
    get: (key) => (isVisible(key) ? from.get(key as never) : undefined),
  }
  backlog.addMap(visible)
  // `changes$` does not emit the initial entries of a map, so the whole map is sent again when it is ready.
  const ready$ = defer(() => (from.isReady ? EMPTY : from.ready())).pipe(catchError(() => EMPTY))
  return merge(
    changesOf$(options).pipe(
      filter(({ key }) => isVisible(key)),
      tap(({ key, value }) => backlog.addKey(visible, key, value === undefined ? 'absent' : undefined)),
    ),
    ready$.pipe(tap(() => backlog.addMap(visible))),
  )
}

/** With a list of keys, a change of the map does no work for other keys, and an absent key has its default. */
const changesOf$ = ({ from, keys }: MapFeedOptions): MapFeedOptions['from']['changes$'] =>
  typeof keys === 'object'
    ? merge(...keys.map((key) => from.value$(key as never).pipe(map((value) => ({ key, value })))))
    : from.changes$.pipe(inContextOfSubscriber())

export const isSynchronous = (test: unknown): boolean => typeof test === 'function' && !types.isAsyncFunction(test)
export const allOr = (description: string, isValid: (value: unknown) => boolean): Rule =>
  where(`'all' or ${description}`, (value) => value === 'all' || isValid(value))

const aMap = where('{ from: map, keys }, with a result of createSharedMap', (options) =>
  isObservable((options as Partial<MapFeedOptions> | undefined)?.from?.changes$),
)
const mapKeys = allOr('a list of keys or a synchronous test', (keys) => Array.isArray(keys) || isSynchronous(keys))

/** Checks the option `maps` of a feed or an inspector. A mistake in it must throw, and never widen what a browser sees. */
export const checkMaps = (maps: Readonly<Record<string, MapFeedOptions>> = {}): void => {
  for (const [name, map] of Object.entries(maps)) {
    checkValue(`option "maps.${name}"`, map, aMap)
    checkOptions(`option "maps.${name}"`, map, { from: anything, keys: anything })
    checkValue(`option "maps.${name}.keys"`, map.keys, mapKeys)
    for (const key of typeof map.keys === 'object' ? map.keys : []) {
      map.from.get(key as never)
      if (key.includes('*'))
        throw new ConfigError(
          `option "maps.${name}.keys" takes no pattern like ${show(key)} in a list; pass a function that tests each key`,
        )
    }
  }
}
