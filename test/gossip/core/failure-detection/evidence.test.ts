import { map, NEVER } from 'rxjs'
import { probeOf } from '../../../../src/gossip/core/rounds/probe-request.js'
import { recordProbeResults } from '../../../../src/gossip/core/failure-detection/probes.js'
import type { Status } from '../../../../src/gossip/core/state/messages/message.js'
import { failedProbesOf } from '../../../../src/gossip/core/state/peers/phi-of-peer.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import { row } from '../support/make.js'
import { digest, inFramesOf, requestTo, type Scene } from '../support/scene.js'
import { measureRoundTrip } from '../support/round-trips.js'

const failed = ({ liveness: { failedProbes } }: Replica) => [failedProbes?.unanswered, failedProbes?.unreachable]
const counts = { s: [1, 0], u: [0, 1], b: [1, 1] } // s: unanswered, u: unreachable, b: both

/** Starts an exchange with `p` at each `x` in `exchanges`, and emits `p` whenever a failed probe is recorded. */
const doubtsOf = ({ state, act, network }: Scene, p: Replica, exchanges: string, answer: string) => {
  const { requests, outcomes$ } = network({ p: answer })
  act(exchanges, { x: () => requests.next(requestTo(p)) })
  return recordProbeResults(outcomes$, NEVER, state)
}

test.each([
  ['no failed probe for a timely reply', '                          -r----', '------'],
  ['a missing reply as unanswered', '                               ------', '--s---'],
  ['a refusal as unanswered', '                                     -x----', '-s----'],
  ['a late refusal only once', '                                    ----x-', '--s---'],
  ['a failed connection as unreachable', '                          -u----', '-u----'],
  ['a late connection failure as both unanswered and unreachable', '----u-', '--s-b-'],
  ['a reply from a different process as unreachable', '             -o----', '-u----'],
  ['an echo of our own digest as unreachable', '                    -e----', '-u----'],
  ["no failed probe for a digest that couldn't be sent", '          -n----', '------'],
])('recordProbeResults counts %s', (_, answer, expected) =>
  inFramesOf(125, (scene) => {
    const { p } = scene.peers('p')
    scene.see(doubtsOf(scene, p, 'x', answer).pipe(map(failed)), expected, counts)
  }),
)

test('a failed connection attempt counts once, no matter how many exchanges were waiting on it', () =>
  inFramesOf(125, (scene) => {
    const { p } = scene.peers('p')
    scene.see(doubtsOf(scene, p, '(xxx)', '-u').pipe(map(failed)), '-u--', counts)
  }))

test('after a false alarm, failed probes only count once the peer is also silent', () =>
  inFramesOf(1000, (scene) => {
    const { p } = scene.peers('p')
    p.liveness.falseAlarm()
    const exchanges = 'xxxxxxxx'
    const expected = ' -------p'

    scene.see(doubtsOf(scene, p, exchanges, 'u'), expected)
  }))

test.each([
  ['2 s after a few slow replies', [1, 1, 1, 1, 1, 500, 500, 500, 500], '--pppppppp'],
  ['8 s on a slow network', [500], '                                     --------pp'],
])(
  "after probing a peer on another node's behalf, a node ignores that peer's failed probes for %s",
  (_, roundTripsMs, expected) =>
    inFramesOf(1000, (scene) => {
      const { p } = scene.peers('p')
      for (const ms of roundTripsMs) measureRoundTrip(scene.state.roundTrips, ms)
      p.liveness.askedToProbe(0)
      scene.see(doubtsOf(scene, p, 'xxxxxxxxxx', 'u'), expected)
    }),
)

test('the backoff after false alarms doubles up to 64 rounds, and resets when the peer answers us directly', () =>
  inFramesOf(8000, (scene) => {
    const { p } = scene.peers('p')
    const answers = ' -------------------------x--'
    const alarms = '  aa-a---a-------a-------a--a-'
    const expected = 'ab-c---d-------d-------d--a-'

    doubtsOf(scene, p, answers, 'r').subscribe()
    const endsMs$ = scene.hot(alarms).pipe(
      map(() => {
        p.liveness.falseAlarm()
        return p.liveness.falseAlarms!.endsMs
      }),
    )
    const lengths$ = endsMs$.pipe(map((endsMs) => endsMs - scene.scheduler.now()))
    scene.see(lengths$, expected, { a: 8000, b: 16_000, c: 32_000, d: 64_000 })
  }))

test("an ack clears a peer's failed probes and resets its silence, even if it arrives after the timeout", () =>
  inFramesOf(250, ({ state, peers, act, network, hot, see }) => {
    const { p } = peers('p')
    const { requests, outcomes$ } = network({ p: '--r' })
    failedProbesOf(state, p)
    recordProbeResults(outcomes$, NEVER, state).subscribe()
    const probes = '  ----x---'
    const looks = '   -----l-l'
    const expected = '-----d-a'

    act(probes, { x: () => requests.next(probeOf(state, p)) })
    see(hot(looks).pipe(map(() => [p.liveness.failedProbes !== undefined, p.liveness.silentMs])), expected, {
      d: [true, 1250],
      a: [false, 250],
    })
  }))

test('a node doubts a peer that another node reports as failed, unless the report has an outdated heartbeat', () =>
  inFramesOf(250, ({ state, peers, receive, see }) => {
    peers('p')
    const failedAt = (heartbeat: number) => digest('q', { rows: [row({ status: 'failed', heartbeat })] })
    const digests = ' -o-f-'
    const expected = '---p-'

    see(recordProbeResults(NEVER, receive(digests, { o: failedAt(0), f: failedAt(1) }), state), expected)
  }))

describe('a reply with no new heartbeat', () => {
  /**
   * Has `p` reply 200 ms after a request, changing its status to `status` just before. Returns its final status, how
   * long it has been silent, and whether the loss rate fell.
   */
  const repliedTo = (purpose: 'probe' | 'peer', status: Status) => {
    let result = {}
    inFramesOf(100, ({ state, peers, act, network }) => {
      const { p } = peers('p')
      const { requests, outcomes$ } = network({ p: '--r' })
      const { rate } = state.lossRate
      recordProbeResults(outcomes$, NEVER, state).subscribe()
      act('-xs-l', {
        x: () => requests.next({ ...requestTo(p), purpose }),
        s: () => state.peers.setStatus(p, status),
        l: () => {
          result = [p.status, p.liveness.silentMs, state.lossRate.rate < rate]
        },
      })
    })
    return result
  }

  it.each([
    [
      "resets the silence if it acks a probe, and doesn't affect the loss rate",
      'probe',
      'alive',
      ['alive', 100, false],
    ],
    ['revives a failed peer if it answers a probe', 'probe', 'failed', ['alive', 100, false]],
    ["doesn't revive a peer that left, even if it answers a probe", 'probe', 'left', ['left', 400, false]],
    ["only lowers the loss rate if it's part of a gossip round", 'peer', 'alive', ['alive', 400, true]],
    ['from a failed peer changes nothing in a gossip round', 'peer', 'failed', ['failed', 400, false]],
  ] as const)('%s', (_, purpose, status, expected) => expect(repliedTo(purpose, status)).toEqual(expected))
})
