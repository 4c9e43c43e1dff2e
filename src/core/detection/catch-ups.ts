import {
  distinctUntilChanged,
  filter,
  interval,
  map,
  merge,
  mergeMap,
  type Observable,
  type SchedulerLike,
  share,
  skip,
  skipUntil,
  startWith,
  take,
  takeUntil,
  tap,
} from 'rxjs'
import { ofKind } from '../lib/operators.js'
import type { Exchange } from '../rounds/exchange.js'
import { digestOf } from '../state/digests/digest.js'
import type { Effect } from '../state/journal.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { chooseHelpers, helpRequests, type ProbeMessage } from './indirect-probes.js'

/**
 * Finds out when the copy of a peer is current. A sign of life does not show that: heartbeats overtake writes, and a message may have
 * waited for a whole partition or pause. So the node sends a new request, and the copy must reach the version in the answer.
 *
 * The node repeats the request with each heartbeat. If it hears of the peer through others only, it also asks helpers for their acks.
 */
export const catchUps = (
  wanted$: Observable<Replica>,
  { merged$, probeMessages$ }: { merged$: Observable<unknown>; probeMessages$: Observable<ProbeMessage> },
  ask: Exchange,
  state: State<'own' | 'peers' | 'budget' | 'lossRate'>,
  scheduler: SchedulerLike,
): Observable<Effect> =>
  wanted$.pipe(
    filter((peer) => peer.status === 'alive' && peer.catchUp === undefined),
    mergeMap((peer) => {
      const catchUp = (peer.catchUp = { version: Infinity })
      const ticks$ = interval(state.settings.heartbeatIntervalMs, scheduler).pipe(startWith(-1))
      const replies$ = ticks$.pipe(
        mergeMap(() => ask({ purpose: 'probe', to: peer.address, digest: digestOf(state, [peer]) })),
        ofKind('replied'),
        filter(({ message: { sender } }) => sender.name === peer.name && sender.generation === peer.generation),
        map(() => peer.heardVersion),
      )
      // A helper does not count its own failed probes, so asking about a peer that has crashed would delay its failure.
      const signsOfLife$ = ticks$.pipe(
        map(() => peer.heartbeat),
        distinctUntilChanged(),
        skip(1),
      )
      const acks$ = probeMessages$.pipe(
        skipUntil(signsOfLife$),
        filter((message) => message.peer === peer && message.result === 'ack'),
        map(({ version }) => version),
      )
      const version$ = merge(replies$, acks$).pipe(take(1), share())
      const requests$ = signsOfLife$.pipe(mergeMap(() => helpRequests(state, peer, chooseHelpers(state, peer))))
      const reached$ = version$.pipe(
        tap((version) => (catchUp.version = version)),
        mergeMap(() => merged$.pipe(startWith(undefined))),
        filter(() => peer.maxVersion >= catchUp.version),
        take(1),
        map((): Effect => ({ kind: 'caught-up' })),
      )
      const obsolete$ = ticks$.pipe(filter(() => peer.catchUp !== catchUp || !state.peers.isLive(peer)))
      return merge(reached$, requests$.pipe(takeUntil(version$))).pipe(takeUntil(obsolete$))
    }),
  )
