import {
  connect,
  exhaustMap,
  expand,
  map,
  merge,
  mergeMap,
  type Observable,
  type SchedulerLike,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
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
      peers.isLive(peer) && (peer.failedProbes ?? peer.suspicion) !== undefined
    const dropCleared = (): void => {
      for (const peer of doubted) if (!isInDoubt(peer)) doubted.delete(peer)
    }
    const ticks$ = timer(settings.evaluationIntervalMs, scheduler).pipe(
      expand(() => timer(settings.evaluationIntervalMs, scheduler)),
      tap(dropCleared),
      takeWhile(() => doubted.size > 0),
    )
    return peers$.pipe(
      tap((peer) => doubted.add(peer)),
      exhaustMap(() => ticks$),
      mergeMap(() => [...doubted]),
    )
  }
  return doubts$.pipe(
    connect((peers$) => merge(peers$, repetitions$(peers$))),
    map((peer) => ({ peer, phi: phiOf(state, peer) })),
  )
}
