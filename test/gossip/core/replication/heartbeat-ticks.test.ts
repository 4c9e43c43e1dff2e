import { map } from 'rxjs'
import { heartbeatTicks, raiseHeartbeat } from '../../../../src/gossip/core/replication/heartbeat-ticks.js'
import { inVirtualTime } from '../../../support/virtual-time.js'
import { stateWith } from '../support/state.js'

test('the heartbeat increments once per interval, and a refutation raises it without shifting the schedule', () =>
  inVirtualTime(({ hot, scheduler, expectObservable }) => {
    const refutation = '----------r-------'
    const heartbeats = '----2---3---8---9-'
    const subscribed = '^----------------!'
    const state = stateWith(scheduler, { heartbeatIntervalMs: 4 })
    hot(refutation).subscribe(() => raiseHeartbeat(state, 6))
    const heartbeats$ = heartbeatTicks(state, scheduler).pipe(map(({ heartbeat }) => String(heartbeat)))
    expectObservable(heartbeats$, subscribed).toBe(heartbeats)
  }))
