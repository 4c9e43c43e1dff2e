import type { Observable } from 'rxjs'

/**
 * Counts the emissions of each turn of the event loop that has any. Let virtual time pass with the asynchronous methods of the cluster,
 * because only those give each timer a turn of its own.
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
