import {
  asyncScheduler,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  filter,
  interval,
  map,
  type Observable,
  repeat,
  type SchedulerLike,
  switchMap,
  take,
  timer,
} from 'rxjs'
import { type Random, randomBelow } from '../core/lib/random.js'
import type { Input } from '../core/step.js'

/** How often a node gossips, and by how much the time between two rounds varies. */
export interface RoundTiming {
  readonly roundIntervalMs: number
  readonly roundJitterMs: number
}

/**
 * The gossip rounds: the first within `roundJitterMs`, then one every `roundIntervalMs`, plus or minus the jitter. The jitter keeps
 * nodes that start together from sending at the same time.
 *
 * Cold; never completes.
 *
 * @example gossipRounds({ roundIntervalMs: 1000, roundJitterMs: 100 }, Math.random)
 */
export function gossipRounds(
  { roundIntervalMs, roundJitterMs }: RoundTiming,
  random: Random,
  scheduler: SchedulerLike = asyncScheduler,
): Observable<Input> {
  const randomTimer$ = (minMs: number, maxMs: number): Observable<unknown> =>
    defer(() => timer(minMs + randomBelow(random, maxMs - minMs + 1), scheduler))
  const first$ = randomTimer$(0, roundJitterMs)
  const later$ = randomTimer$(roundIntervalMs - roundJitterMs, roundIntervalMs + roundJitterMs).pipe(repeat())
  return concat(first$, later$).pipe(map(() => ({ kind: 'round' })))
}

/**
 * The ticks at which a node raises its heartbeat.
 *
 * Cold; never completes.
 *
 * @example heartbeatTicks(1000)
 */
export function heartbeatTicks(
  heartbeatIntervalMs: number,
  scheduler: SchedulerLike = asyncScheduler,
): Observable<Input> {
  return interval(heartbeatIntervalMs, scheduler).pipe(map(() => ({ kind: 'heartbeat' })))
}

/**
 * The moments at which the failure detector evaluates its peers.
 *
 * Each deadline replaces the one before. Completes when the source has completed and the last deadline has passed.
 *
 * @param nextEvaluationMs$ Deadlines on the monotonic clock; `Infinity` for none.
 * @param monotonicMs Reads the monotonic clock.
 * @example phiEvaluations(of(performance.now() + 250), () => performance.now())
 */
export function phiEvaluations(
  nextEvaluationMs$: Observable<number>,
  monotonicMs: () => number,
  scheduler: SchedulerLike = asyncScheduler,
): Observable<Input> {
  return atDeadlines(nextEvaluationMs$, monotonicMs, scheduler).pipe(map(() => ({ kind: 'evaluation' })))
}

/** Like `phiEvaluations`, for all other deadlines of a node: a value expires, a rumor is due, a waiting write may go. */
export function wakeUps(
  nextWakeMs$: Observable<number>,
  monotonicMs: () => number,
  scheduler: SchedulerLike = asyncScheduler,
): Observable<Input> {
  return atDeadlines(nextWakeMs$, monotonicMs, scheduler).pipe(map(() => ({ kind: 'wake' })))
}

/** One day. Node's timers overflow after 24 days. */
const maxDelayMs = 86_400_000

function atDeadlines(
  deadlineMs$: Observable<number>,
  monotonicMs: () => number,
  scheduler: SchedulerLike,
): Observable<unknown> {
  const at$ = (deadlineMs: number): Observable<unknown> =>
    defer(() => timer(Math.min(maxDelayMs, Math.ceil(deadlineMs - monotonicMs())), scheduler)).pipe(
      repeat(), // a timer may fire before the deadline
      filter(() => monotonicMs() >= deadlineMs),
      take(1),
    )
  return deadlineMs$.pipe(
    distinctUntilChanged(),
    switchMap((deadlineMs) => (deadlineMs === Infinity ? EMPTY : at$(deadlineMs))),
  )
}
