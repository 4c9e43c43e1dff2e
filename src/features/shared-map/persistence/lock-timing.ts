import {
  defer,
  filter,
  map,
  type Observable,
  repeat,
  switchMap,
  take,
  takeLast,
  takeUntil,
  takeWhile,
  timer,
} from 'rxjs'
import { hostFor } from '../../../gossip/for-features.js'
import type { Namespace } from '../../../gossip/index.js'
import type { MapContext } from '../context.js'
import { type FileLock, type LockOutcome, staleAfterMs } from './file-lock.js'

/** The average time between attempts. It varies, so that two processes don't keep withdrawing for each other. */
const retryMs = 100

/**
 * Tries to take the lock, and emits the final outcome. If another process has it, we wait until that process releases
 * it or its claim goes stale. We give up once it has kept renewing for `staleAfterMs`, which shows that it's running.
 */
export const waitForLock$ = (
  lock: FileLock,
  { random, scheduler }: Pick<Namespace, 'random' | 'scheduler'>,
): Observable<LockOutcome> =>
  defer(() => {
    const firstRenewalsMs = new Map<string, number>()
    const attempt = (): { readonly outcome: LockOutcome; readonly isFinal: boolean } => {
      const outcome = lock.tryAcquire()
      if (outcome.kind !== 'taken') return { outcome, isFinal: true }
      const { name, renewedMs } = outcome.rival
      const firstMs = firstRenewalsMs.get(name) ?? renewedMs
      firstRenewalsMs.set(name, firstMs)
      return { outcome, isFinal: renewedMs - firstMs >= staleAfterMs }
    }
    return defer(() => [attempt()]).pipe(
      repeat({ delay: () => timer(Math.round(retryMs * (0.5 + random())), scheduler) }),
      takeWhile(({ isFinal }) => !isFinal, true),
      takeLast(1),
      map(({ outcome }) => outcome),
    )
  })

/** Emits when the lock should be renewed. Waits for the node to start, since a timer would keep the process alive. */
export const renewalTimes$ = ({ gossip, closed$ }: MapContext): Observable<unknown> =>
  gossip.status$.pipe(
    filter((status) => status !== 'idle'),
    take(1),
    switchMap(() => hostFor(gossip).ticks$),
    takeUntil(closed$),
  )
