import { BehaviorSubject, type Observable, tap } from 'rxjs'
import { type Host, hostFor } from '../../gossip/for-features.js'
import type { Gossip } from '../../gossip/index.js'
import { delayReadyIfStarting } from './readiness.js'

const counts = new WeakMap<Host, BehaviorSubject<number>>()

/** Counts a starting node's features that can't be read yet. Incoming messages wait until it's 0. */
export const loadingCountOf = (gossip: Gossip): BehaviorSubject<number> => {
  const count = counts.get(hostFor(gossip)) ?? new BehaviorSubject(0)
  counts.set(hostFor(gossip), count)
  return count
}

/**
 * Like `delayReadyIfStarting`, for a feature that refuses reads until `loaded$` completes. It also holds back the
 * application's incoming messages, since their subscribers may read the feature. If `loaded$` errors, the messages are
 * released, because the feature will never load.
 */
export const delayReadyUntilLoaded = (gossip: Gossip, name: string, loaded$: Observable<unknown>): void => {
  const count = loadingCountOf(gossip)
  const subscribe = (): void => count.next(count.value + 1)
  const end = (): void => {
    if (gossip.status !== 'stopped') count.next(count.value - 1)
  }
  delayReadyIfStarting(gossip, name, loaded$.pipe(tap({ subscribe, complete: end, error: end })))
}
