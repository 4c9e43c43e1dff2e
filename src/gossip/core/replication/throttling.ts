import {
  defer,
  EMPTY,
  expand,
  ignoreElements,
  map,
  type Observable,
  of,
  type SchedulerLike,
  switchMap,
  tap,
  timer,
} from 'rxjs'
import { entriesPerTurn, turnPauseMs } from '../state/tuning.js'
import { directTargets, type PushState } from './pushes.js'

/**
 * Throttles the application's writes, but only while every target is congested, so one slow peer can't delay the rest.
 * Queued writes are released when any target catches up or stops pulling.
 */
export const throttleWrites = (
  pullAnswers$: Observable<unknown>,
  state: PushState,
  scheduler: SchedulerLike,
): Observable<never> => {
  const releaseSlice$ = defer(() => {
    const areWritesLeft = state.writes.release(entriesPerTurn)
    return areWritesLeft ? timer(turnPauseMs, scheduler) : EMPTY
  })
  return pullAnswers$.pipe(
    map(() => congestionOfAll(state)),
    tap((congestion) => {
      if (congestion !== undefined) state.writes.limitPerSecond = congestion.writesPerSecond
    }),
    switchMap((congestion) => {
      const end$ = congestion === undefined ? of(0) : timer(congestion.remainingMs, scheduler)
      return end$.pipe(expand(() => releaseSlice$))
    }),
    ignoreElements(),
  )
}

/**
 * Returns how long all targets will stay congested, along with the fastest target's write rate. Returns `undefined` if
 * any target isn't congested.
 */
const congestionOfAll = (state: PushState): { remainingMs: number; writesPerSecond: number } | undefined => {
  const ways = directTargets(state).map(({ sent }) => sent.pushed?.congestion)
  const remainingMs = Math.min(...ways.map((way) => way?.untilMs ?? -Infinity)) - state.now.awakeMs
  if (ways.length === 0 || remainingMs <= 0) return undefined
  return { remainingMs, writesPerSecond: Math.max(...ways.map((way) => way?.writesPerSecond ?? 0)) }
}
