import { defer, ignoreElements, merge, type Observable, type SchedulerLike, take, takeLast, tap } from 'rxjs'
import type { Json } from '../../gossip/index.js'
import { SortedMap } from '../../lib/sorted-map.js'
import { slices$ } from '../common/slices.js'

/** A key and its value as the application sees it, or `undefined` if it has no visible value. */
export interface KeyValue<V = Json | undefined> {
  readonly key: string
  readonly value: V
}

/** An immutable copy of the map's values, for `entries$`. Only maintained while `keep$` is subscribed. */
export class Snapshot {
  all = SortedMap.empty<Json>()
  #isKept = false

  /**
   * Builds the snapshot in slices, and emits once when `all` is complete. Supports only one subscriber at a time.
   *
   * @param closed$ Completes the stream but keeps the snapshot, for late subscribers to `entries$`.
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

  /** Applies a change. Call this for every change, even while the snapshot is still being built. */
  update({ key, value }: KeyValue): void {
    if (this.#isKept) this.all = value === undefined ? this.all.without(key) : this.all.with(key, value)
  }
}
