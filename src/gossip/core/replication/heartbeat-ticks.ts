import { interval, type Observable, type SchedulerLike } from 'rxjs'
import { handle } from '../../../lib/pure/operators.js'
import type { Heartbeat } from '../state/events.js'
import type { State } from '../state/node-state.js'

/**
 * Raises this node's heartbeat every `heartbeatIntervalMs`, and emits it. Digests carry it to the peers. Never
 * completes.
 */
export const heartbeatTicks = (state: State<'own'>, scheduler: SchedulerLike): Observable<Heartbeat> =>
  interval(state.settings.heartbeatIntervalMs, scheduler).pipe(handle((_, emit) => emit(raiseHeartbeat(state))))

/** Increments our heartbeat, or raises it past `above` to refute a suspicion. */
export const raiseHeartbeat = ({ own, journal }: State<'own'>, above = own.heartbeat): Heartbeat => {
  own.heartbeat = above + 1
  const heartbeat = { generation: own.generation, heartbeat: own.heartbeat }
  journal.emit({ kind: 'heartbeat', heartbeat })
  return heartbeat
}
