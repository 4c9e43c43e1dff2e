import { map, NEVER, share } from 'rxjs'
import { phiEvaluations } from '../../../../src/gossip/core/failure-detection/phi-evaluations.js'
import {
  heardSuspicions,
  refuteSuspicions,
  recordSuspicions,
  raiseSuspicions,
  notifySuspects,
  suspicionRumors,
} from '../../../../src/gossip/core/failure-detection/suspicions.js'
import { ofKind } from '../../../../src/lib/pure/operators.js'
import type { RumorMessage, SuspicionReport } from '../../../../src/gossip/core/state/messages/message.js'
import { failedProbesOf } from '../../../../src/gossip/core/state/peers/phi-of-peer.js'
import { delta } from '../support/make.js'
import { digest, inFramesOf, like, rumor, type Scene, suspicion } from '../support/scene.js'
import { measureRoundTrip } from '../support/round-trips.js'

const pooled = { from: 'pooled:1', reply: () => undefined }
const ended = { from: 'ended:1', reply: () => undefined, isOpen: () => false }
const told = (report: SuspicionReport) => rumor('a', { suspicions: [report] })
const heartbeat = (heartbeat: number) => rumor('a', { deltas: [delta({ heartbeat })] })

/**
 * s: a suspects p at heartbeat 50, c: b confirms it, o: an old heartbeat, r: the refutation, d: a digest of p.
 * p: a rumor of p over its pooled connection, e: a digest of p over a connection that has ended.
 */
const hearing = ({ state, peers, receive }: Scene, marbles: string, s = suspicion('a')) => {
  peers('p', 'a', 'b')
  const merged$ = receive(marbles, {
    s: told(s),
    c: told(suspicion('b')),
    o: heartbeat(50),
    r: heartbeat(51),
    d: digest('p'),
    p: { ...rumor('p'), origin: pooled },
    e: { ...digest('p'), origin: ended },
  })
  const heard$ = heardSuspicions(merged$, state)
  return { merged$, heard$, suspects$: recordSuspicions(heard$, state).pipe(share()) }
}

const rumorsOf = (scene: Scene, marbles: string) => {
  const { suspects$ } = hearing(scene, marbles)
  return suspicionRumors(suspects$, phiEvaluations(suspects$, scene.state, scene.scheduler), scene.state)
}

describe('the suspicion of a peer', () => {
  test('is spread with each new report, and repeated every 250 ms until a higher heartbeat refutes it', () =>
    inFramesOf(50, (scene) => {
      const messages = 's-s----c----o----r--s-----'
      const expected = 'n----r-n-------r----------'

      const rumors$ = rumorsOf(scene, messages)
      scene.see(rumors$.pipe(map(({ pushes }) => pushes ?? 'all')), expected, { n: 'all', r: 1 })
    }))

  test('is repeated only every 8 round trips on a slow network', () =>
    inFramesOf(250, (scene) => {
      measureRoundTrip(scene.state.roundTrips, 125)
      const rumors$ = rumorsOf(scene, 's')
      scene.see(rumors$.pipe(map(({ peer }) => peer)), 'p---p---p-')
    }))

  test.each([
    ['an implausible heartbeat', { heartbeat: 100_000 }],
    ['another generation', { generation: 7 }],
    ['an unknown name', { name: 'x' }],
  ])('is ignored if it has %s', (_, parts) =>
    inFramesOf(50, (scene) => scene.see(hearing(scene, 's', { ...suspicion('a'), ...parts }).heard$, '--')),
  )

  test('is sent to the suspect at once over its connection, and with each of its digests until it is refuted', () =>
    inFramesOf(50, (scene) => {
      const messages = 'd-s-c-d-r-d-'
      const expected = '--a---b-----'

      const { suspects$, merged$ } = hearing(scene, messages)
      const notices$ = notifySuspects(suspects$, scene.hot(''), merged$, scene.state).pipe(
        map(({ message }) => (message as RumorMessage).suspicions),
      )
      scene.see(notices$, expected, { a: [suspicion('a')], b: [suspicion('ab')] })
    }))

  test('is sent over the connection of a rumor of the suspect, if those of its exchanges with a seed have ended', () =>
    inFramesOf(50, (scene) => {
      const { suspects$, merged$ } = hearing(scene, 'e-p-eeeee-s')
      scene.see(notifySuspects(suspects$, scene.hot(''), merged$, scene.state), '----------n', {
        n: like({ origin: pooled }),
      })
    }))

  test('names a heartbeat that the peer cannot have reached, if this node raises it', () =>
    inFramesOf(1000, ({ state, peers, hot, see }) => {
      const { p } = peers('p')
      failedProbesOf(state, p).unreachable = 1
      const unreached$ = hot('-----u', { u: { kind: 'unreached', peer: p, unreachableFrom: ['a'] } as const })
      const reports$ = raiseSuspicions(unreached$, NEVER, state).pipe(map((peer) => peer.suspicionReport))
      // 5 s of silence, and three intervals of 2 s under way
      see(reports$, '-----s', { s: like({ heartbeat: 1 + 5 + 6, unansweredBy: [], unreachableFrom: ['me', 'a'] }) })
    }))

  test('is confirmed once by this node, when its own probe has failed', () =>
    inFramesOf(250, (scene) => {
      const { state, act, hot, see } = scene
      const messages = '   s-----'
      const probes = '     ---f--'
      const evaluations = '-eeeee'
      const expected = '   ---c--'

      hearing(scene, messages).suspects$.subscribe()
      const peer = state.peers.get('p')!
      act(probes, {
        f: () => {
          failedProbesOf(state, peer).unanswered += 1
        },
      })
      const confirmed$ = raiseSuspicions(NEVER, hot(evaluations, { e: { peer, phi: 3 } }), state)
      see(confirmed$.pipe(map(({ suspicionReport }) => suspicionReport)), expected, {
        c: like({ heartbeat: 50, unansweredBy: ['a', 'me'] }),
      })
    }))
})

describe('a refutation', () => {
  const refuting = (scene: Scene, marbles: string, report?: SuspicionReport) =>
    refuteSuspicions(hearing(scene, marbles, report).heard$, scene.state).pipe(share())
  const ofMe = ({ state: { own } }: Scene, heartbeat: number) => ({
    ...suspicion('a'),
    name: 'me',
    generation: own.generation,
    heartbeat,
  })
  const deltasOf = map(({ message }: { message: unknown }) => (message as RumorMessage).deltas)

  test('of this node has a higher heartbeat, goes to each sender, and is spread at most every 100 ms', () =>
    inFramesOf(25, (scene) => {
      const messages = 's-s--s-'
      const replies = ' r-r--r-'
      const rumors = '  u----u-'

      const outputs$ = refuting(scene, messages, ofMe(scene, 20))
      scene.see(outputs$.pipe(ofKind('reply'), deltasOf), replies, { r: [like({ name: 'me', heartbeat: 21 })] })
      scene.see(outputs$.pipe(ofKind('rumor')), rumors, { u: like({ topic: 'urgent' }) })
    }))

  test.each([Number.MAX_SAFE_INTEGER, 70_000])('is not sent for the implausible heartbeat %d', (heartbeat) =>
    inFramesOf(25, (scene) => scene.see(refuting(scene, 's', ofMe(scene, heartbeat)), '--')),
  )

  test('of a peer is the reply to a node that still suspects it', () =>
    inFramesOf(25, (scene) => {
      const messages = 's-r-s-'
      const expected = '----r-'

      scene.see(refuting(scene, messages).pipe(ofKind('reply'), deltasOf), expected, {
        r: [like({ name: 'p', heartbeat: 51 })],
      })
    }))
})
