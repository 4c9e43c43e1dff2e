import {
  asyncScheduler,
  concat,
  defer,
  interval,
  map,
  Observable,
  repeat,
  type SchedulerLike,
  type Subscription,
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

/** This is `switchMap` to a timer, by hand: a busy node sets a deadline for each message, and the operators make five subscriptions for each. */
function atDeadlines(
  deadlineMs$: Observable<number>,
  monotonicMs: () => number,
  scheduler: SchedulerLike,
): Observable<unknown> {
  return new Observable<void>((subscriber) => {
    let deadlineMs = Infinity
    let waiting: Subscription | undefined
    let isSourceComplete = false
    const wait = (): void => {
      const delayMs = Math.max(0, Math.min(maxDelayMs, Math.ceil(deadlineMs - monotonicMs())))
      waiting = deadlineMs === Infinity ? undefined : scheduler.schedule(fire, delayMs)
    }
    const fire = (): void => {
      waiting?.unsubscribe()
      if (monotonicMs() < deadlineMs) return wait() // a timer may fire early
      waiting = undefined
      subscriber.next()
      completeIfDone()
    }
    const completeIfDone = (): void => {
      if (isSourceComplete && waiting === undefined) subscriber.complete()
    }
    subscriber.add(() => waiting?.unsubscribe())
    return deadlineMs$.subscribe({
      next: (nextMs) => {
        if (nextMs === deadlineMs) return
        deadlineMs = nextMs
        waiting?.unsubscribe()
        wait()
      },
      error: (cause: unknown) => subscriber.error(cause),
      complete: () => {
        isSourceComplete = true
        completeIfDone()
      },
    })
  })
}
