// The inspected node's own changes, for the event log.
import { distinctUntilChanged, exhaustMap, filter, map, merge, type Observable, skipWhile, switchMap, take } from 'rxjs'
import { existingWatchOf, hostFor } from '../../gossip/for-features.js'
import type { Gossip } from '../../gossip/index.js'
import { isPlainEqual } from '../../lib/pure/plain-equal.js'
import type { OwnChange } from './message.js'

export interface OwnEvent {
  readonly change: OwnChange
  readonly reasons?: readonly string[]
}

/** Emits the node's changes from now on, starting with any stand-down that already applies. */
export const ownEvents$ = (gossip: Gossip): Observable<OwnEvent> => {
  const { status: earlierStatus, isReady: wasReady } = gossip
  // The status is also `ready` during a stand-down, so that event comes from `isReady$`.
  const statuses$ = gossip.status$.pipe(filter((status) => status !== earlierStatus && status !== 'ready'))
  const ready$ = gossip.isReady$.pipe(
    skipWhile((isReady) => isReady && wasReady),
    filter(Boolean),
    map(() => 'ready' as const),
  )
  const standDowns$ = gossip.statusDetails$.pipe(
    map(({ status, standDowns }) => (status === 'draining' ? undefined : standDowns)),
    distinctUntilChanged<readonly string[] | undefined>(isPlainEqual),
    filter(Boolean),
    map((reasons): OwnEvent => ({ change: 'standing-down', reasons })),
  )
  return merge(merge(statuses$, ready$, ownersFound$(gossip)).pipe(map((change) => ({ change }))), standDowns$)
}

/**
 * Emits `isInContact` until the node stops. The application may call `watchContact` at any time or never, so we look
 * for its watch on each of `checks$`.
 */
export const contactReadings$ = (gossip: Gossip, checks$: Observable<unknown>): Observable<boolean> =>
  checks$.pipe(
    map(() => existingWatchOf(gossip)),
    filter(Boolean),
    take(1),
    switchMap(({ isInContact$ }) => isInContact$),
    filter(() => gossip.status !== 'stopped'),
  )

/** Emits when the problem that a `none-ready` diagnostic reported is over. */
const ownersFound$ = (gossip: Gossip): Observable<OwnChange> => {
  const hasOwners = (members: Gossip['members']): boolean => {
    const roles = members.get(gossip.name)?.roles ?? []
    return gossip.isReady || [undefined, ...roles].every((role) => gossip.owner('', { role }) !== undefined)
  }
  return hostFor(gossip).monitoredDiagnostics$.pipe(
    filter(({ kind }) => kind === 'none-ready'),
    exhaustMap(() => gossip.members$.pipe(filter(hasOwners), take(1))),
    map(() => 'owners-found'),
  )
}
