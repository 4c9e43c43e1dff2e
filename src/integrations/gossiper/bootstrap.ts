import { distinctUntilChanged, filter, map, of, type Subscription, switchMap, takeUntil, timer } from 'rxjs'
import { actAsSeed } from '../../gossip/for-features.js'
import type { AnyValues, Gossip } from '../../gossip/index.js'

/** How long we give our peers to lead us to a running cluster. */
const searchMs = 10_000

/**
 * Lets a node bootstrap a cluster once it has had a live peer for `searchMs` without joining.
 *
 * By default, a node with seeds only bootstraps if it's one of them, but the old API rejects a process's own address
 * as a seed. Gossipers that list each other would therefore wait forever. A node without peers does keep waiting,
 * because its seeds may just be slow or down.
 */
export const bootstrapWithPeers = (gossip: Gossip<AnyValues>): Subscription => {
  const { scheduler } = gossip.namespace('gossiper')
  const isSeed$ = gossip.peers$.pipe(
    map((peers) => [...peers.values()].some(({ status }) => status === 'alive')),
    distinctUntilChanged(),
    switchMap((hasPeer) => (hasPeer ? timer(searchMs, scheduler).pipe(map(() => true)) : of(false))),
    takeUntil(gossip.status$.pipe(filter((status) => status !== 'idle' && status !== 'joining'))),
  )
  return isSeed$.subscribe((isSeed) => actAsSeed(gossip, isSeed))
}
