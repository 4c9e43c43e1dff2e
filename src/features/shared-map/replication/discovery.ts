import { concat, defer, EMPTY, filter, from, interval, mergeMap, type Observable, takeUntil, tap } from 'rxjs'
import { hostFor } from '../../../gossip/for-features.js'
import type { PeerName } from '../../../gossip/index.js'
import type { MapContext } from '../context.js'
import type { MapReplicaSet } from './replica-set.js'

const parallelExchanges = 4
/** How often to check whether a member that hasn't responded is still worth waiting for. */
const checkIntervalMs = 1000

/**
 * Gossips once with each live member that doesn't seem to have the map, including any discovered along the way.
 * Normally, an existing replica tells new replicas about each other, but here there may be none. Each new replica
 * registers before it gossips, so if two start together, the later one will see the earlier one's registration.
 *
 * A member that has gone silent is skipped once we've met a majority. If it's a new replica that skips us too, our two
 * majorities have a member in common, which passes on the earlier registration.
 */
export const discoverReplicas$ = ({ gossip, namespace }: MapContext, replicaSet: MapReplicaSet): Observable<unknown> =>
  defer(() => {
    const asked = new Set<PeerName>()
    const met = new Set<PeerName>()
    const isAlive = (name: PeerName): boolean => gossip.peers.get(name)?.status === 'alive'
    const hasMajority = (): boolean => 2 * ([...met].filter(isAlive).length + 1) > asked.size + 1
    const isSilent = (name: PeerName): boolean => hostFor(gossip).knownPeer(name)?.liveness.failedProbes !== undefined
    const meet$ = (name: PeerName): Observable<unknown> => {
      if (replicaSet.live.has(name) || !isAlive(name)) return EMPTY
      const checks$ = interval(checkIntervalMs, namespace.scheduler)
      return namespace
        .exchange$(name)
        .pipe(
          tap({ complete: () => met.add(name) }),
          takeUntil(checks$.pipe(filter(() => isSilent(name) && hasMajority()))),
        )
    }
    const rounds$: Observable<unknown> = defer(() => {
      const unasked = [...gossip.peers.keys()].filter((name) => isAlive(name) && !asked.has(name))
      if (unasked.length === 0) return EMPTY
      for (const name of unasked) asked.add(name)
      // Replicas count as met, because we compare with all of them afterwards.
      for (const name of unasked) if (replicaSet.live.has(name)) met.add(name)
      return concat(from(unasked).pipe(mergeMap(meet$, parallelExchanges)), rounds$)
    })
    return rounds$
  })
