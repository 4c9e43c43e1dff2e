import { defer, filter, ignoreElements, merge, mergeMap, type Observable, switchMap, take, tap } from 'rxjs'
import { mapToMany, perform } from '../../../lib/pure/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import { type Exchange, isAck } from '../rounds/exchange.js'
import { probeDigest } from '../state/digests/digest.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import type { Origin } from '../state/routing.js'
import { InboundConnections } from './inbound-connections.js'

/** How many peers' inbound connections we track for `watchContact`, which may need answers from half of the cluster. */
const maxTrackedPeers = 64

/**
 * The port that these probes claim to have dialled. The real one would tell the peer that we can reach its address
 * (see `addressFaults`), and 0 is invalid on the wire.
 */
const placeholderPort = 1

/**
 * Repeats `watchContact`'s probes over a peer's inbound connections while our own exchanges with it fail, as behind a
 * one-way firewall. An ack only counts for the contact, because it says nothing about whether we can dial the peer.
 */
export const probeOverInbound = (
  targets$: Observable<Replica>,
  control$: Observable<Merged>,
  ask: Exchange,
  state: State<'own' | 'peers' | 'budget'>,
): Observable<never> =>
  defer(() => {
    const inbound = new InboundConnections(maxTrackedPeers)
    const probe$ = (peer: Replica, over: Origin): Observable<unknown> => {
      const sentMs = state.now.monotonicMs
      const to = { ...peer.address, port: placeholderPort }
      return ask({ purpose: 'probe', to, digest: probeDigest(state, peer), over }).pipe(
        filter((outcome) => isAck(outcome, peer)),
        tap(() => peer.liveness.reached(sentMs)),
      )
    }
    return merge(
      targets$.pipe(
        take(1),
        switchMap(() => control$),
        perform((merged) => inbound.note(merged)),
      ),
      targets$.pipe(
        filter((peer) => peer.liveness.missed !== undefined && state.peers.isLive(peer)),
        mapToMany((peer) => inbound.from(peer.name).map((origin) => ({ peer, origin }))),
        mergeMap(({ peer, origin }) => probe$(peer, origin)),
        ignoreElements(),
      ),
    )
  })
