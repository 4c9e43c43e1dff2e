import {
  defer,
  EMPTY,
  endWith,
  exhaustMap,
  merge,
  type Observable,
  type SchedulerLike,
  startWith,
  withLatestFrom,
} from 'rxjs'
import { type Emit, filterMap, handle } from '../../../lib/pure/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { PushState } from '../replication/pushes.js'
import type { Exchange } from '../rounds/exchange.js'
import type { Effect } from '../state/journal.js'
import type { Replica } from '../state/peers/replica.js'
import { flushWrites, needsFlush } from './flush.js'
import { sayGoodbye } from './goodbye.js'
import { lastTargets } from './last-writes.js'

interface LeaveSources {
  readonly flushes$: Observable<unknown>
  readonly leaves$: Observable<unknown>
  readonly control$: Observable<Merged>
}

/**
 * Runs the two stages of a leave, each of which has its own command:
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
    // The peers that the flush set out to wait for. The goodbye has to make up for whatever they didn't get.
    let flushTargets: readonly Replica[] = []
    const flush$ = defer(() => {
      state.writes.release()
      if (!needsFlush(state)) return EMPTY
      flushTargets = lastTargets(state)
      return flushWrites(ask, state, scheduler)
    })
    const flushed$ = flushes$.pipe(exhaustMap(() => flush$.pipe(endWith({ kind: 'flushed' } as const))))
    // Also notify the last node that sent us a digest: it knows us even if we haven't added it as a peer.
    const lastInitiator$ = control$.pipe(
      filterMap(({ message }) => (message.type === 'digest' ? [message.sender] : undefined)),
      startWith([]),
    )
    const goodbyes$ = leaves$.pipe(
      withLatestFrom(lastInitiator$),
      handle(([, initiators], emit: Emit<Effect>) => sayGoodbye(state, flushTargets, initiators).forEach(emit)),
    )
    return merge(flushed$, goodbyes$)
  })
