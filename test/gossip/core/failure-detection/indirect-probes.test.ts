import { map, merge, NEVER } from 'rxjs'
import { recordProbeResults } from '../../../../src/gossip/core/failure-detection/probes.js'
import {
  serveIndirectProbes,
  probeIndirectly,
  probeMessages,
  type Unreached,
} from '../../../../src/gossip/core/failure-detection/indirect-probes.js'
import { ofKind } from '../../../../src/lib/pure/operators.js'
import type { IndirectProbe, RumorMessage } from '../../../../src/gossip/core/state/messages/message.js'
import { failedProbesOf } from '../../../../src/gossip/core/state/peers/phi-of-peer.js'
import { inFramesOf, rumor, type Scene } from '../support/scene.js'
import { generationAt } from '../support/settings.js'
import { lagTwice, measureRoundTrip } from '../support/round-trips.js'

const probe = (sender: string, result: IndirectProbe['result'], generation = generationAt(0)) =>
  rumor(sender, { probes: [{ name: 'p', generation, result, version: 0 }] })

describe('after a failed probe, probeIndirectly', () => {
  /**
   * Runs `probeIndirectly` for a peer `p` that has failed a probe. In `evaluations`, `h` is a phi equal to
   * `suspectPhi`, and `l` is just below it.
   */
  const probing = (
    scene: Scene,
    helpers: string,
    failure: 'unanswered' | 'unreachable',
    evaluations: string,
    results = '',
    own = '',
  ) => {
    const { state, scheduler, peers, hot, receive, network } = scene
    const { p } = peers('p')
    peers(...helpers.split(''))
    failedProbesOf(state, p)[failure] = 1
    const { ask, outcomes$ } = network({ p: own })
    recordProbeResults(outcomes$, NEVER, state).subscribe()
    const unreachable = { a: probe('a', 'unreachable'), b: probe('b', 'unreachable'), c: probe('c', 'unreachable') }
    const acks = { k: probe('a', 'ack'), s: probe('outsider', 'ack'), g: probe('a', 'ack', generationAt(1)) }
    const messages$ = probeMessages(receive(results, { ...unreachable, ...acks }), state)
    const evaluations$ = hot(evaluations, { l: { peer: p, phi: 2.9 }, h: { peer: p, phi: 3 } })
    return probeIndirectly(evaluations$, messages$, ask, state, scheduler)
  }
  const helpersOf = ({ unreachableFrom }: Unreached) => unreachableFrom.join('')

  test.each([
    [0, 3],
    [3, 10],
    [8, 12],
  ])('asks for help once phi reaches suspectPhi (%i in 10 exchanges lost: %i helpers)', (lost, helpers) =>
    inFramesOf(250, (scene) => {
      for (let i = 0; i < 200; i++) scene.state.lossRate.record(i % 10 < lost)
      const evaluations = 'llhhh'
      const expected = '   --n--'

      const requests$ = probing(scene, 'abcdefghijklmno', 'unanswered', evaluations).pipe(ofKind('send'))
      scene.see(scene.counts(requests$), expected, { n: helpers })
    }),
  )

  test("asks only three helpers while the node's timers are running late", () =>
    inFramesOf(250, (scene) => {
      const { lossRate, roundTrips } = scene.state
      for (let i = 0; i < 200; i++) lossRate.record(i % 10 < 8)
      lagTwice(roundTrips, 300)

      const requests$ = probing(scene, 'abcdefghijklmno', 'unanswered', 'h').pipe(ofKind('send'))
      scene.see(scene.counts(requests$), 'n', { n: 3 })
    }))

  // Columns: the helpers' results, p's answer over our own new connection, and when we give up.
  test.each([
    ['gives up after 1 s, even if phi drops in the meantime', '     ----------', '----', '--------n-'],
    ['succeeds if a helper gets an ack', '                          ---k------', '----', '----------'],
    ['succeeds if it gets an ack over its own new connection', '    ----------', '---r', '----------'],
    ['ignores acks from outsiders or about other generations', '    --s-g-----', '----', '--------n-'],
    ['keeps waiting if only the helpers fail to connect', '         -abc------', '----', '--------a-'],
    ['gives up as soon as neither it nor the helpers can connect', '-ab-c-----', '--u-', '----a-----'],
  ])('%s', (_, results, own, expected) =>
    inFramesOf(125, (scene) => {
      const unreached$ = probing(scene, 'abc', 'unanswered', 'h-l-l-l-l', results, own).pipe(ofKind('unreached'))
      scene.see(unreached$.pipe(map(helpersOf)), expected, { n: '', a: 'abc' })
    }),
  )

  test("gives up sooner if round-trip times drop while it's waiting", () =>
    inFramesOf(500, (scene) => {
      const { roundTrips } = scene.state
      const evaluations = 'h-l-l-l-l'
      const roundTrip = '  -----f---'
      const expected = '   ------n--'

      measureRoundTrip(roundTrips, 5000)
      scene.act(roundTrip, { f: () => [1, 1, 1].forEach((ms) => measureRoundTrip(roundTrips, ms)) })
      const unreached$ = probing(scene, 'abc', 'unanswered', evaluations).pipe(ofKind('unreached'))
      scene.see(unreached$.pipe(map(helpersOf)), expected, { n: '' })
    }))

  test.each([
    ['1 s if only a few replies were slow', 4, '    --n------'],
    ['8 round trips if most replies were slow', 6, '--------n'],
  ])('waits for unresponsive helpers for %s', (_, slowReplies, expected) =>
    inFramesOf(500, (scene) => {
      for (let i = 0; i < 10; i++) measureRoundTrip(scene.state.roundTrips, i < slowReplies ? 500 : 1)
      const unreached$ = probing(scene, 'abc', 'unanswered', 'hllllllll').pipe(ofKind('unreached'))
      scene.see(unreached$.pipe(map(helpersOf)), expected, { n: '' })
    }),
  )

  test("gives up immediately if it can't connect to the peer and has no helpers", () =>
    inFramesOf(125, (scene) =>
      scene.see(probing(scene, '', 'unreachable', '-h').pipe(map(({ kind }) => kind)), '-u-', { u: 'unreached' }),
    ))
})

describe('a helper for an indirect probe', () => {
  // Columns: the incoming requests, p's answer, and what the helper sends. In the last column, p is a probe, and k
  // (ack) and u (unreachable) are results sent to a requester.
  test.each([
    ['relays the ack to the requester', '                         a-----------', '--r', '        p-k---------'],
    ['shares one probe among requests until it has a result', '   ab-----a----', '--u', '        p-(uu)-p-u--'],
    ['reports nothing if the peer is silent for 1 s', '           a-----------', '-----------r', 'p-----------'],
    ['probes again for a new request once its probe is overdue', 'a--------b--', '-----------r', 'p--------p-k'],
  ])('%s', (_, requests, answer, expected) =>
    inFramesOf(100, ({ state, scheduler, peers, receive, network, see }) => {
      peers('p')
      const { ask, asked$, outcomes$ } = network({ p: answer })
      const messages$ = probeMessages(receive(requests, { a: probe('a', undefined), b: probe('b', undefined) }), state)
      const results$ = serveIndirectProbes(messages$, outcomes$, ask, state, scheduler).pipe(
        map(({ message }) => (message as RumorMessage).probes?.[0]?.result),
      )
      see(merge(asked$, results$), expected, { p: 'p', k: 'ack', u: 'unreachable' })
    }),
  )

  test('probes over a new connection, unless its timers are running late', () =>
    inFramesOf(100, ({ state, scheduler, peers, receive, network, act, see }) => {
      peers('p')
      const { ask, outcomes$ } = network({ p: '-r' })
      const requests = 'a---a-'
      const overload = '--l---'
      const expected = '-n---o'

      act(overload, { l: () => lagTwice(state.roundTrips, 300) })
      const messages$ = probeMessages(receive(requests, { a: probe('a', undefined) }), state)
      serveIndirectProbes(messages$, outcomes$, ask, state, scheduler).subscribe()
      see(outcomes$.pipe(map(({ request }) => request.route ?? 'open')), expected, { n: 'new', o: 'open' })
    }))

  test('waits 2 s before requesting its own indirect probes of the same peer', () =>
    inFramesOf(250, ({ state, scheduler, peers, receive, network, hot, see }) => {
      const { p } = peers('p', 'a')
      failedProbesOf(state, p).unanswered = 1
      const { ask, outcomes$ } = network()
      const requests = '   a---------'
      const evaluations = '-hhhhhhhhh'
      const expected = '   --------s-'

      const messages$ = probeMessages(receive(requests, { a: probe('a', undefined) }), state)
      const own$ = probeIndirectly(hot(evaluations, { h: { peer: p, phi: 9 } }), NEVER, ask, state, scheduler)
      see(
        merge(serveIndirectProbes(messages$, outcomes$, ask, state, scheduler), own$).pipe(map(({ kind }) => kind)),
        expected,
        {
          s: 'send',
        },
      )
    }))
})
