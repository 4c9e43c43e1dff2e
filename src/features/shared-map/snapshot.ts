import { defer, ignoreElements, merge, type Observable, type SchedulerLike, take, takeLast, tap } from 'rxjs'
import type { Json } from '../../gossip/index.js'
import { SortedMap } from '../../lib/sorted-map.js'
import { slices$ } from '../common/slices.js'

/** A key with the value that the application sees. `undefined` means that it sees none. */
export interface KeyValue<V = Json | undefined> {
  readonly key: string
  readonly value: V
}

/** All values of a map as an immutable map, for `entries$`. It takes memory and time only while `keep$` has a subscriber. */
export class Snapshot {
  all = SortedMap.empty<Json>()
  #isKept = false

  /**
   * Reads the values in slices, and emits once when `all` is whole. Subscribe at most once at a time.
   *
   * @param closed$ Completes the stream. The snapshot then stays, for later subscribers of `entries$`.
   */
  keep$(read: () => Iterable<KeyValue>, scheduler: SchedulerLike, closed$: Observable<unknown>): Observable<unknown> {
    const built$ = defer(() => slices$(read(), scheduler)).pipe(
      tap((slice) => slice.forEach((item) => this.update(item))),
      takeLast(1),
    )
    const subscribe = (): void => {
      this.#isKept = true
    }
    const unsubscribe = (): void => {
      this.#isKept = false
      this.all = SortedMap.empty()
    }
    return merge(built$, closed$.pipe(take(1), ignoreElements())).pipe(tap({ subscribe, unsubscribe }))
  }

  /** Call this for each change, also while the slices are still being read. */
  update({ key, value }: KeyValue): void {
    if (this.#isKept) this.all = value === undefined ? this.all.without(key) : this.all.with(key, value)
  }
}
