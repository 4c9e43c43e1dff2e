import { defer, EMPTY, filter, ignoreElements, map, mergeMap, type Observable, take } from 'rxjs'
import { mapToMany } from '../../../lib/pure/operators.js'
import { Backoff } from '../../../lib/pure/pacing.js'
import type { Merged } from '../replication/incoming-deltas.js'
import { type Exchange, maxExchangesInFlight } from '../rounds/exchange.js'
import { probeOf } from '../rounds/probe-request.js'
import type { Suspicion } from '../state/evidence/suspicion.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'

/** The longest pause between two probes of a failed peer, in rounds. The pause starts at one round and doubles. */
const maxPauseRounds = 16

/** Limits the probes in flight, to leave room for other exchanges and stay within the transport's limit on dials. */
const maxProbesInFlight = maxExchangesInFlight / 2

/**
 * Probes a failed peer when another node reports it as alive, with a heartbeat that's too low to refute our suspicion.
 * After a short partition, the heartbeat would take many rounds to get high enough. Only the peer's own answer revives
 * it, so an old heartbeat still can't revive a dead peer.
 */
export const probeReportedPeers = (
  control$: Observable<Merged>,
  ask: Exchange,
  state: State<'own' | 'peers' | 'budget'>,
): Observable<never> =>
  defer(() => {
    const { peers, now, settings } = state
    const waiting = new Set<Replica>()
    const pauses = new WeakMap<Suspicion, Backoff>()
    const newPause = (): Backoff => new Backoff(settings.roundIntervalMs, maxPauseRounds * settings.roundIntervalMs)
    const tryQueue = (peer: Replica): boolean => {
      const { suspicion } = peer.liveness
      const pause = suspicion && pauses.getOrInsertComputed(suspicion, newPause)
      if (pause === undefined || pause.isActive(now.awakeMs) || waiting.has(peer)) return false
      pause.failed(now.awakeMs)
      waiting.add(peer)
      return true
    }
    // The old connection may still be waiting to retransmit, so use a new one.
    const probe$ = (peer: Replica): Observable<unknown> => {
      waiting.delete(peer)
      return peers.failed.has(peer) ? ask(probeOf(state, peer, 'new')).pipe(take(1)) : EMPTY
    }
    return control$.pipe(
      mapToMany(({ changes }) => changes),
      filter(({ kind, peer }) => kind === 'reported-alive' && tryQueue(peer)),
      map(({ peer }) => peer),
      mergeMap(probe$, maxProbesInFlight),
      ignoreElements(),
    )
  })
