import { interval, map, type Observable, type SchedulerLike } from 'rxjs'
import type { Heartbeat } from '../state/events.js'
import type { State } from '../state/node-state.js'

/**
 * Raises this node's heartbeat every `heartbeatIntervalMs`, and emits it. Digests carry the heartbeat to the peers.
 *
 * Cold; never completes.
 */
export const heartbeatTicks = (state: State<'own'>, scheduler: SchedulerLike): Observable<Heartbeat> =>
  interval(state.settings.heartbeatIntervalMs, scheduler).pipe(map(() => raiseHeartbeat(state)))

/** Raises this node's heartbeat: by one, or above the heartbeat of a suspicion. */
export const raiseHeartbeat = ({ own, journal }: State<'own'>, above = own.heartbeat): Heartbeat => {
  own.heartbeat = above + 1
  const heartbeat = { generation: own.generation, heartbeat: own.heartbeat }
  journal.emit({ kind: 'heartbeat', heartbeat })
  return heartbeat
}
