import { defer, endWith, exhaustMap, merge, type Observable, type SchedulerLike, startWith, withLatestFrom } from 'rxjs'
import { type Emit, filterMap, handle } from '../../../lib/pure/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { PushState } from '../replication/pushes.js'
import type { Exchange } from '../rounds/exchange.js'
import type { Effect } from '../state/journal.js'
import { flushWrites } from './flush.js'
import { sayGoodbye } from './goodbye.js'
import { LeavePhases } from './leave-phases.js'

interface LeaveSources {
  readonly flushes$: Observable<unknown>
  readonly leaves$: Observable<unknown>
  readonly control$: Observable<Merged>
}

/**
 * Runs the two stages of a leave, each of which has its own command (see `LeavePhases`):
 *
 * 1. `flush` waits until peers have acknowledged our writes, and then emits `flushed`. If the leave runs out of time,
 *    the next stage starts without it.
 * 2. `leave` sends whatever peers may still lack, along with the goodbye.
 */
export const leaveCluster = (
  { flushes$, leaves$, control$ }: LeaveSources,
  ask: Exchange,
  state: PushState,
  scheduler: SchedulerLike,
): Observable<Effect> =>
  defer(() => {
    const leaving = new LeavePhases()
    const flushed$ = flushes$.pipe(
      exhaustMap(() => flushWrites(leaving, ask, state, scheduler).pipe(endWith({ kind: 'flushed' } as const))),
    )
    // Also notify the last node that sent us a digest: it knows us even if we haven't added it as a peer.
    const lastInitiator$ = control$.pipe(
      filterMap(({ message }) => (message.type === 'digest' ? [message.sender] : undefined)),
      startWith([]),
    )
    const goodbyes$ = leaves$.pipe(
      withLatestFrom(lastInitiator$),
      handle(([, initiators], emit: Emit<Effect>) => sayGoodbye(state, leaving, initiators).forEach(emit)),
    )
    return merge(flushed$, goodbyes$)
  })
