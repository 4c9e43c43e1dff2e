import {
  defer,
  first,
  interval,
  map,
  type Observable,
  type SchedulerLike,
  share,
  startWith,
  takeWhile,
  tap,
} from 'rxjs'
import { type Emit, handle } from '../../lib/pure/operators.js'
import { entriesPerTurn } from '../../gossip/for-features.js'

/** Takes items until their total size reaches the limit, leaving the rest in the iterator. */
export const takeUpTo = <T>(limit: number, items: Iterator<T, unknown>, sizeOf: (item: T) => number = () => 1): T[] => {
  const taken: T[] = []
  let size = 0
  while (size < limit) {
    const next = items.next()
    if (next.done === true) break
    taken.push(next.value)
    size += sizeOf(next.value)
  }
  return taken
}

/**
 * Splits items into slices to keep the application responsive. Emits the first slice immediately, then one per event
 * loop turn. The last slice may be empty.
 */
export const slices$ = <T>(items: Iterable<T>, scheduler: SchedulerLike, perTurn = entriesPerTurn): Observable<T[]> =>
  defer(() => {
    const rest = items[Symbol.iterator]()
    return interval(0, scheduler).pipe(
      startWith(0),
      handle((_, emit: Emit<T[]>) => emit(takeUpTo(perTurn, rest))),
      takeWhile(({ length }) => length === perTurn, true),
    )
  })

/**
 * Staggers subscribers across event loop turns. Emits once to each subscriber, in subscription order, serving at most
 * `perTurn` subscribers per turn. If each subscriber had its own timer, they would all run in the same turn.
 */
export const nextTurn$ = (perTurn: number, scheduler: SchedulerLike): Observable<unknown> =>
  interval(0, scheduler).pipe(
    map(() => ({ free: perTurn })),
    share(),
    first((turn) => turn.free > 0),
    tap((turn) => {
      turn.free -= 1
    }),
  )
