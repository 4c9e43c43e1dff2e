import {
  exhaustMap,
  filter,
  ignoreElements,
  map,
  merge,
  mergeMap,
  type Observable,
  type SchedulerLike,
  take,
  tap,
  timer,
} from 'rxjs'
import { isSameAddress } from '../lib/address.js'
import { filterMap, ofKind } from '../lib/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { Exchange, Outcome, Request } from '../rounds/exchange.js'
import { digestOf } from '../state/digests/digest.js'
import { mayAnnounce } from '../state/join-progress.js'
import type { Sender } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Admitted } from '../state/routing.js'
import { type Yielded, yieldName } from './identity.js'

/**
 * This node's claim to its name.
 *
 * A process that starts under a name in use must not replace the live node. So it asks first: as soon as a peer tells it that another
 * process lives under its name, it probes that process, and sends nobody its own values until the question is settled.
 *
 * The claim is established once other nodes know this process. A node with an established claim refuses every process that asks it under
 * its own name.
 */

/**
 * Probes an earlier process that may hold the name. Emits when this node takes the name over: nobody listens at that address, a node of
 * another name is there, or nobody answers within `pauseToleranceMs`.
 */
export const takeovers = (
  merged$: Observable<Merged>,
  ask: Exchange,
  state: State<'own' | 'claim' | 'budget' | 'roundTrips'>,
  scheduler: SchedulerLike,
): Observable<unknown> => {
  const { own, claim, roundTrips, settings } = state
  const vacancy$ = (holder: Sender): Observable<unknown> =>
    merge(
      timer(0, roundTrips.timeoutMs, scheduler).pipe(
        mergeMap(() => ask(rivalProbe(state, holder))),
        ofKind('unreachable'),
      ),
      merged$.pipe(
        filter(({ message: { sender } }) => sender.name !== own.name && isSameAddress(sender.address, holder.address)),
      ),
      timer(settings.pauseToleranceMs + roundTrips.timeoutMs, scheduler),
    ).pipe(take(1))
  return merged$.pipe(
    filterMap(() => claim.holder),
    exhaustMap(vacancy$),
    tap(() => {
      claim.holder = undefined
      claim.isEstablished = true
    }),
  )
}

/** Establishes the claim with the first complete exchange in which this node has introduced itself. */
export const establishment = (
  merged$: Observable<Merged>,
  state: State<'claim' | 'joining' | 'peers'>,
): Observable<never> =>
  merged$.pipe(
    filter(({ hasAllPeers }) => hasAllPeers && mayAnnounce(state)),
    take(1),
    tap(() => (state.claim.isEstablished = true)),
    ignoreElements(),
  )

/** Whether this node refuses a process that asks it under its own name. Of two that nobody knows yet, the earlier process refuses. */
export const refusesName = ({ own, claim }: State<'own' | 'claim'>, { name, generation }: Sender): boolean => {
  if (name !== own.name || generation === own.generation || own.status === 'left') return false
  return claim.isEstablished || own.generation < generation
}

/** Yields the name to a process that refuses this node. Of two that others know, the earlier process gives way to its replacement. */
export const nameRefusals = (outcomes$: Observable<Outcome>, state: State<'own' | 'claim'>): Observable<Yielded> =>
  outcomes$.pipe(
    ofKind('refused'),
    filter(({ message: { reason, sender } }) => reason === 'name' && sender.name === state.own.name),
    filter(({ message: { sender } }) => !state.claim.isEstablished || sender.generation > state.own.generation),
    map(({ message: { sender } }) => yieldName(state, sender.address)),
  )

/** Probes a process that this node has refused. If only that process is established, it refuses in turn, and this node stops. */
export const rivalChecks = (
  admitted$: Observable<Admitted>,
  state: State<'own' | 'claim' | 'budget'>,
): Observable<Request> =>
  admitted$.pipe(
    filter(({ kind }) => kind === 'rival' && !state.claim.isEstablished),
    map(({ message }) => rivalProbe(state, message.sender)),
  )

/** A probe of another process with this node's name. If that process holds the name, it refuses the probe. */
const rivalProbe = (state: State<'own' | 'budget'>, { address }: Pick<Sender, 'address'>): Request => ({
  purpose: 'probe',
  to: address,
  digest: digestOf(state, []),
})
