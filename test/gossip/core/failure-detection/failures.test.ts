import { map, sample, share } from 'rxjs'
import { declareFailures } from '../../../../src/gossip/core/failure-detection/failures.js'
import { phiEvaluations } from '../../../../src/gossip/core/failure-detection/phi-evaluations.js'
import { heardSuspicions, recordSuspicions } from '../../../../src/gossip/core/failure-detection/suspicions.js'
import { delta } from '../support/make.js'
import { inFramesOf, like, rumor, type Scene, suspicion } from '../support/scene.js'
import { meet } from '../support/state.js'
import { measureRoundTrip } from '../support/round-trips.js'

const told = (...report: Parameters<typeof suspicion>) => rumor('a', { suspicions: [suspicion(...report)] })

const messages = {
  1: told('a'), // 1, 2, 3: that many nodes got no answer from p
  2: told('ab'),
  3: told('abc'),
  u: told('', 'b'), // u, U: one or two nodes can't connect to p
  U: told('', 'bc'),
  H: told('abc', '', 60), // p is suspected at a higher heartbeat
  o: rumor('a', { deltas: [delta({ heartbeat: 50 })] }), // a heartbeat too old to refute the suspicion
  r: rumor('a', { deltas: [delta({ heartbeat: 51 })] }), // a heartbeat that refutes the suspicion
  a: rumor('a', { deltas: [delta({ status: 'failed' })] }), // a, b: that node has declared p failed
  b: rumor('b', { deltas: [delta({ status: 'failed' })] }),
  l: rumor('a', { deltas: [delta({ status: 'left' })] }),
}

const failuresAfter = ({ state, scheduler, peers, receive }: Scene, marbles: string, others = 'abcd') => {
  peers('p', ...others.split(''))
  const suspects$ = recordSuspicions(heardSuspicions(receive(marbles, messages), state), state).pipe(share())
  return declareFailures(suspects$, phiEvaluations(suspects$, state, scheduler), state, scheduler)
}

// prettier-ignore
test.each([
  ["is declared failed 0.6 s after two nodes can't connect to it",            'U----',
                                                                              '---p-'],
  ['is declared failed 0.6 s after a late second connection failure',         'u-------U----',
                                                                              '-----------p-'],
  ['is declared failed after 3 s if three nodes get no answer',               '3----------------',
                                                                              '---------------p-'],
  ['is declared failed sooner when a confirmation arrives',                   '1-------3--------',
                                                                              '---------------p-'],
  ["is declared failed immediately if it's confirmed after more than 3 s",    '1-----------------3-',
                                                                              '------------------p-'],
  ["gets a fresh timeout when it's suspected at a higher heartbeat",          '3---H----------------',
                                                                              '-------------------p-'],
  ['is declared failed if its heartbeat is too old to refute the suspicion',  '3-------o--------',
                                                                              '---------------p-'],
  ["isn't declared failed if it refutes the suspicion in time",               '3-------------r--------------------',
                                                                              '-----------------------------------'],
  ['gets the full timeout even if other nodes have declared it failed',       '3ab-----------r--',
                                                                              '-----------------'],
  ['gets the full crash timeout even if other nodes have declared it failed', 'Uab--',
                                                                              '---p-'],
  ["isn't declared failed if it leaves",                                      'U-l--',
                                                                              '-----'],
])("a suspect %s", (_, reports, expected) => inFramesOf(200, (scene) => scene.see(failuresAfter(scene, reports), expected)))

test.each([
  ['a suspect is declared failed once two peers have done so', '3---aab-', '------p-'],
  ['an unreachable suspect is declared failed once two peers have done so', 'U-ab----', '---p----'],
  ["peers' failure declarations only count once the suspicion is confirmed", '2ab---3-', '------p-'],
])('when round trips are long, %s', (_, reports, expected) =>
  inFramesOf(1000, (scene) => {
    measureRoundTrip(scene.state.roundTrips, 2000)
    scene.see(failuresAfter(scene, reports), expected)
  }),
)

test.each([
  ['6 s if one node suspects it', '1', 6000],
  ['4.1 s if two nodes suspect it', '2', 4108],
])('a peer that has already been silent for 10 s is declared failed after %s', (_, reporters, afterMs) =>
  inFramesOf(10_000, (scene) => {
    const waitedMs$ = failuresAfter(scene, `-${reporters}`).pipe(map(() => Math.round(scene.scheduler.now() - 10_000)))
    scene.see(waitedMs$.pipe(sample(scene.hot('--s'))), '--w', { w: afterMs })
  }),
)

test.each([
  ["isn't declared failed on a single report", '1', '-------------------------'],
  ['is declared failed on three reports', '     3', '---p---------------------'],
])('a suspect whose heartbeats keep arriving %s', (_, reports, expected) =>
  inFramesOf(1000, (scene) => {
    scene.see(failuresAfter(scene, reports), expected)
    scene.act('h'.repeat(25), { h: () => meet(scene.state, 'p', { heartbeat: 1 + scene.scheduler.now() / 1000 }) })
  }),
)

test.each([
  [4999, '3 s', '  ---------------p-'],
  [5000, '0.6 s', '---p-------------'],
])('a peer reported as crashed %i ms after the last refutation is declared failed after %s', (agoMs, _, expected) =>
  inFramesOf(200, (scene) => {
    scene.state.peers.refutedMs = -agoMs
    scene.see(failuresAfter(scene, 'U'), expected)
  }),
)

test("a node's only peer is declared failed 0.6 s after one connection failure, and the event includes the evidence", () =>
  inFramesOf(200, (scene) => {
    const failures$ = failuresAfter(scene, 'u', '').pipe(map(({ lastFailure }) => lastFailure))
    scene.see(failures$, '---f-', {
      f: like({ peer: 'p', silentForMs: 600, evidence: like({ reporters: 1, unreachableFrom: ['b'] }) }),
    })
  }))
