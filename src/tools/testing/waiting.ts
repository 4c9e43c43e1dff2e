// Advances virtual time until something happens. `SimulatedCluster` documents these functions.
import { firstValueFrom, isObservable, type Observable } from 'rxjs'
import { ConfigError } from '../../lib/errors.js'
import { aTime, isMet, type VirtualScheduler } from './virtual-scheduler.js'

export const runUntil = (
  scheduler: VirtualScheduler,
  condition: () => boolean,
  withinMs: number,
  stepMs: number,
): number | undefined => {
  checkSteps(withinMs, stepMs)
  const startMs = scheduler.now()
  while (!isMet(condition)) {
    const leftMs = startMs + withinMs - scheduler.now()
    if (leftMs <= 0) return undefined
    scheduler.advanceBy(Math.min(stepMs, leftMs))
  }
  return scheduler.now() - startMs
}

export const runUntilAsync = async (
  scheduler: VirtualScheduler,
  condition: () => boolean,
  withinMs: number,
  stepMs: number,
): Promise<number | undefined> => {
  checkSteps(withinMs, stepMs)
  const startMs = scheduler.now()
  while (!isMet(condition)) {
    const leftMs = startMs + withinMs - scheduler.now()
    if (leftMs <= 0) return undefined
    await scheduler.advanceByAsync(Math.min(stepMs, leftMs))
  }
  return scheduler.now() - startMs
}

export const settle = async <T>(
  scheduler: VirtualScheduler,
  work$: PromiseLike<T> | Observable<T>,
  withinMs: number,
): Promise<T> => {
  // eslint-disable-next-line rxjs-x/no-ignored-default-value -- an empty stream must fail the test
  const result = isObservable(work$) ? firstValueFrom(work$) : Promise.resolve(work$)
  let isSettled = false
  const end = (): void => {
    isSettled = true
  }
  result.then(end, end)
  if (await scheduler.advanceUntil(() => isSettled, withinMs)) return result
  throw new Error(
    `the promise or stream has not settled after ${withinMs} ms of virtual time: check that the nodes are running and can reach each other; ` +
      'if your code waits for real I/O or timers, call cluster.autoAdvance() and await your code directly',
  )
}

/** Refuses a limit or step with which `runUntil` would never return. */
const checkSteps = (withinMs: number, stepMs: number): void => {
  if (aTime.is(withinMs) && stepMs > 0) return
  throw new ConfigError(
    'runUntil needs a time limit in milliseconds, and any step must be above 0, as in runUntil(condition, 10_000)',
  )
}
