import { concat, defer, interval, map, type Observable, of, type SchedulerLike, takeWhile } from 'rxjs'
import { entriesPerTurn } from '../core/state/tuning.js'

/**
 * Spreads work on many items over time, so that the application stays responsive. Emits the first items at once, and each further
 * slice in its own turn of the event loop. The last slice may be empty.
 */
export const slices$ = <T>(items: Iterable<T>, scheduler: SchedulerLike): Observable<T[]> =>
  defer(() => {
    const rest = items[Symbol.iterator]()
    const takeSlice = (): T[] => {
      const slice: T[] = []
      for (let next; slice.length < entriesPerTurn && (next = rest.next()).done !== true;) slice.push(next.value)
      return slice
    }
    return concat(of(0), interval(0, scheduler)).pipe(
      map(takeSlice),
      takeWhile(({ length }) => length === entriesPerTurn, true),
    )
  })
