import type { Observable } from 'rxjs'

/**
 * Counts emissions per event loop turn, skipping turns that have none. Advance virtual time with the cluster's async
 * methods, because only they run each timer in its own turn.
 */
export const countPerTurn = (source$: Observable<unknown>): readonly number[] => {
  const counts: number[] = []
  let turn = -1
  source$.subscribe(() => {
    if (turn < 0) {
      turn = counts.length
      queueMicrotask(() => {
        turn = -1
      })
    }
    counts[turn] = (counts[turn] ?? 0) + 1
  })
  return counts
}
