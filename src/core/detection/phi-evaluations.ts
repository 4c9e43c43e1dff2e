import { connect, interval, map, merge, type Observable, type SchedulerLike, takeWhile, identity } from 'rxjs'
import { exhaustMapBy } from '../lib/operators.js'
import type { State } from '../state/node-state.js'
import { phiOf } from '../state/peers/phi-of-peer.js'
import type { Replica } from '../state/peers/replica.js'

/** The phi of a peer in doubt (Hayashibara et al. 2004). */
export interface Evaluation {
  readonly peer: Replica
  /** -log10 of the probability that the peer is alive, given its silence, its failed probes and the reports of other nodes. */
  readonly phi: number
}

/**
 * Evaluates a peer at once when there is a new reason to doubt it. Repeats that every `evaluationIntervalMs` until the peer gives a sign of
 * life or is declared failed. Peers without doubts cost nothing.
 *
 * Completes when its source has completed and no peer is in doubt.
 */
export const phiEvaluations = (
  doubts$: Observable<Replica>,
  state: State<'own' | 'peers' | 'lossRate'>,
  scheduler: SchedulerLike,
): Observable<Evaluation> => {
  const whileInDoubt$ = (peer: Replica): Observable<Replica> =>
    interval(state.settings.evaluationIntervalMs, scheduler).pipe(
      map(() => peer),
      takeWhile(() => state.peers.isLive(peer) && (peer.failedProbes ?? peer.suspicion) !== undefined),
    )
  return doubts$.pipe(
    connect((peers$) => merge(peers$, peers$.pipe(exhaustMapBy(identity, whileInDoubt$)))),
    map((peer) => ({ peer, phi: phiOf(state, peer) })),
  )
}
