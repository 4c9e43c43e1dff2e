import { EMPTY, filter, merge, type Observable, take } from 'rxjs'
import type { Gossip } from '../../gossip/index.js'

/**
 * Emits once when the node starts, before it contacts any peer. Completes without emitting if it has already started.
 *
 * Features use this to choose new random IDs. A platform may take a memory snapshot before `start` and restore many
 * processes from it, and peers would mistake those processes for each other if they kept the same IDs.
 */
export const nextStart$ = (gossip: Gossip): Observable<unknown> =>
  gossip.status === 'idle'
    ? merge(
        gossip.status$.pipe(filter((status) => status !== 'idle' && status !== 'stopped')),
        // A simulated node has no port to open, so it lists itself before its status changes.
        gossip.members$.pipe(filter(({ size }) => size > 0)),
      ).pipe(take(1))
    : EMPTY
