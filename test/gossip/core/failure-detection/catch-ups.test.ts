import { NEVER } from 'rxjs'
import { catchUpWithPeers } from '../../../../src/gossip/core/failure-detection/catch-ups.js'
import { inFramesOf } from '../support/scene.js'
import { meet } from '../support/state.js'
import { lagTwice, measureRoundTrip } from '../support/round-trips.js'

const silence = { merged$: NEVER, outcomes$: NEVER, probeMessages$: NEVER }

test.each([
  ['on every heartbeat', 1, '                     p-p-p-p-p-', '--n-n-n-n-'],
  ['every 8 round trips on a slow network', 250, 'p---p---p-', '----n---n-'],
])('catchUpWithPeers retries an unresponsive peer and its helpers %s', (_, roundTripMs, probes, helpRequests) =>
  inFramesOf(500, ({ state, scheduler, peers, network, hot, act, counts, see }) => {
    const { p } = peers('p', 'a', 'b', 'c')
    const { ask, asked$ } = network()
    measureRoundTrip(state.roundTrips, roundTripMs)
    act('-h-h-h-h-h', { h: () => meet(state, 'p', { heartbeat: p.heartbeat + 1 }) })

    const requests$ = catchUpWithPeers(hot('p', { p }), silence, ask, state, scheduler)
    see(asked$, probes)
    see(counts(requests$), helpRequests, { n: 6 })
  }),
)

test('catchUpWithPeers retries soon after a slow network recovers', () =>
  inFramesOf(500, ({ state, scheduler, peers, network, hot, act, see }) => {
    const { ask, asked$ } = network()
    const roundTrips = '-----f----'
    const expected = '  p-----p-p-'

    measureRoundTrip(state.roundTrips, 5000)
    act(roundTrips, { f: () => [1, 1].forEach((ms) => measureRoundTrip(state.roundTrips, ms)) })
    see(catchUpWithPeers(hot('p', peers('p')), silence, ask, state, scheduler), '----------')
    see(asked$, expected)
  }))

test("catchUpWithPeers retries less often while the node's timers are running late", () =>
  inFramesOf(500, ({ state, scheduler, peers, network, hot, see }) => {
    const { ask, asked$ } = network()
    lagTwice(state.roundTrips, 250)

    see(catchUpWithPeers(hot('p', peers('p')), silence, ask, state, scheduler), '----------')
    see(asked$, 'p---p---p-')
  }))
