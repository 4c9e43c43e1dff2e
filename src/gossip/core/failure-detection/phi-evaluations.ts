import { connect, map, merge, mergeMap, type Observable, type SchedulerLike, tap } from 'rxjs'
import { paced } from '../../../lib/pure/operators.js'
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
 * life or is declared failed. All peers in doubt share one timer, and a healthy cluster needs none.
 *
 * Completes when its source has completed and no peer is in doubt.
 */
export const phiEvaluations = (
  doubts$: Observable<Replica>,
  state: State<'own' | 'peers' | 'lossRate'>,
  scheduler: SchedulerLike,
): Observable<Evaluation> => {
  const { peers, settings } = state
  const repetitions$ = (peers$: Observable<Replica>): Observable<Replica> => {
    const doubted = new Set<Replica>()
    const isInDoubt = (peer: Replica): boolean =>
      peers.isLive(peer) && (peer.liveness.failedProbes ?? peer.liveness.suspicion) !== undefined
    /** Drops the peers that are cleared, and returns whether any is left. */
    const dropCleared = (): boolean => {
      for (const peer of doubted) if (!isInDoubt(peer)) doubted.delete(peer)
      return doubted.size > 0
    }
    const delayMs = settings.evaluationIntervalMs
    return peers$.pipe(
      tap((peer) => doubted.add(peer)),
      paced({ delayMs, pauseMs: () => delayMs, hasWork: dropCleared }, scheduler),
      mergeMap(() => [...doubted]),
    )
  }
  return doubts$.pipe(
    connect((peers$) => merge(peers$, repetitions$(peers$))),
    map((peer) => ({ peer, phi: phiOf(state, peer) })),
  )
}
