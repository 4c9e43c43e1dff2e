import {
  filter,
  map,
  merge,
  mergeMap,
  type Observable,
  type SchedulerLike,
  switchMap,
  takeUntil,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { perform } from '../../../lib/pure/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import { raiseHeartbeat } from '../replication/heartbeat-ticks.js'
import type { Request } from '../rounds/exchange.js'
import { type DigestState, takeLargestDigest } from '../state/digests/digest.js'
import type { ViewStatus } from '../state/health.js'
import type { State } from '../state/node-state.js'
import { type Delay, viewAfter } from './local-health.js'

type ViewState = DigestState & State<'health' | 'requests'>

/** How many peers to ask per heartbeat after a pause. Some of the ones we know may be gone by now. */
const askedPeers = 3

/**
 * Stops this node from owning keys after a pause longer than its peers tolerate, since they may have declared it failed
 * and taken over its keys.
 *
 * Our view of the cluster stays stale until we complete an exchange that started after the pause. That exchange proves
 * to the responder that we're alive, and tells us who joined in the meantime. Emits the requests for these exchanges.
 *
 * If we can't tell whether the pause was too long, the view is only marked as in doubt, and the application's ownership
 * streams don't report a change. The view becomes stale if a peer reports us as failed or our first requests go
 * unanswered.
 */
export const refreshViewAfterPause = (
  delays$: Observable<Delay>,
  control$: Observable<Merged>,
  state: ViewState,
  scheduler: SchedulerLike,
): Observable<Request> => {
  const { peers, health, requests, settings } = state
  const refresh$ = (): Observable<Request> => {
    const lastBefore = requests.last
    const refreshed$ = control$.pipe(
      filter(({ message, hasAllPeers }) => hasAllPeers && message.type === 'reply' && message.exchange > lastBefore),
    )
    // Even the first requests wait for a timer. In a badly overloaded process, every message or command can follow a
    // long pause and restart this refresh. Sending immediately would add load on each restart, whereas a restart
    // cancels the pending timer.
    return timer(0, settings.heartbeatIntervalMs, scheduler).pipe(
      takeWhile(() => peers.live.size > 0),
      tap((attempt) => {
        if (attempt > 0) setView(state, 'stale')
      }),
      mergeMap(() => refreshRequests(state)),
      takeUntil(refreshed$),
    )
  }
  const requests$ = delays$.pipe(
    map((delay) => viewAfter(state, delay)),
    filter((view) => view !== 'fresh'),
    tap((view) => wake(state, view)),
    switchMap(() => refresh$().pipe(tap({ complete: () => setView(state, 'fresh') }))),
  )
  const declarations$ = control$.pipe(
    filter((merged) => health.view === 'in-doubt' && reportsOwnFailure(state, merged)),
    perform(() => setView(state, 'stale')),
  )
  return merge(requests$, declarations$)
}

const wake = (state: ViewState, view: ViewStatus): void => {
  if (state.health.view !== 'stale') setView(state, view)
  for (const peer of state.peers.live) peer.interrupted()
  state.journal.emit({ kind: 'copies' })
  raiseHeartbeat(state)
}

const setView = ({ health, journal }: ViewState, view: ViewStatus): void => {
  if (view !== health.view && view !== 'in-doubt') journal.emit({ kind: 'peers' })
  health.view = view
}

const refreshRequests = (state: ViewState): Request[] => {
  const digest = takeLargestDigest(state)
  return state.peers.live
    .pick(state.random, askedPeers)
    .map((peer) => ({ purpose: 'peer', to: peer.address, peer, digest }))
}

const reportsOwnFailure = ({ own }: ViewState, { aboutOwnName }: Merged): boolean =>
  aboutOwnName.some(({ generation, status }) => generation === own.generation && status === 'failed')
