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
 * Feeds messages to the node and records the suspicions in them:
 * - `s`: a suspects p at heartbeat 50.
 * - `c`: b confirms the suspicion.
 * - `o`: an old heartbeat from p.
 * - `r`: p's refutation.
 * - `d`: a digest from p.
 * - `p`: a rumor from p over its pooled connection.
 * - `e`: a digest from p over a connection that has since closed.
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

describe('a suspicion', () => {
  test('is gossiped on each new report, and repeated every 250 ms until a higher heartbeat refutes it', () =>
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

  test("is sent to the suspect immediately, and again in reply to each of its digests until it's refuted", () =>
    inFramesOf(50, (scene) => {
      const messages = 'd-s-c-d-r-d-'
      const expected = '--a---b-----'

      const { suspects$, merged$ } = hearing(scene, messages)
      const notices$ = notifySuspects(suspects$, scene.hot(''), merged$, scene.state).pipe(
        map(({ message }) => (message as RumorMessage).suspicions),
      )
      scene.see(notices$, expected, { a: [suspicion('a')], b: [suspicion('ab')] })
    }))

  test("is sent over the connection that carried the suspect's rumor if its other connections have closed", () =>
    inFramesOf(50, (scene) => {
      const { suspects$, merged$ } = hearing(scene, 'e-p-eeeee-s')
      scene.see(notifySuspects(suspects$, scene.hot(''), merged$, scene.state), '----------n', {
        n: like({ origin: pooled }),
      })
    }))

  test("raised by this node names a heartbeat that the peer can't have reached yet", () =>
    inFramesOf(1000, ({ state, peers, hot, see }) => {
      const { p } = peers('p')
      failedProbesOf(state, p).unreachable = 1
      const unreached$ = hot('-----u', { u: { kind: 'unreached', peer: p, unreachableFrom: ['a'] } as const })
      const reports$ = raiseSuspicions(unreached$, NEVER, state).pipe(map((peer) => peer.suspicionReport))
      // The last known heartbeat, plus 5 s of silence, plus three 2 s intervals for heartbeats still in transit.
      see(reports$, '-----s', { s: like({ heartbeat: 1 + 5 + 6, unansweredBy: [], unreachableFrom: ['me', 'a'] }) })
    }))

  test('is confirmed by this node exactly once, after its own probe fails', () =>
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

describe('refuteSuspicions', () => {
  const refuting = (scene: Scene, marbles: string, report?: SuspicionReport) =>
    refuteSuspicions(hearing(scene, marbles, report).heard$, scene.state).pipe(share())
  const ofMe = ({ state: { own } }: Scene, heartbeat: number) => ({
    ...suspicion('a'),
    name: 'me',
    generation: own.generation,
    heartbeat,
  })
  const deltasOf = map(({ message }: { message: unknown }) => (message as RumorMessage).deltas)

  test('replies to each suspicion about this node with a higher heartbeat, and gossips it at most every 100 ms', () =>
    inFramesOf(25, (scene) => {
      const messages = 's-s--s-'
      const replies = ' r-r--r-'
      const rumors = '  u----u-'

      const outputs$ = refuting(scene, messages, ofMe(scene, 20))
      scene.see(outputs$.pipe(ofKind('reply'), deltasOf), replies, { r: [like({ name: 'me', heartbeat: 21 })] })
      scene.see(outputs$.pipe(ofKind('rumor')), rumors, { u: like({ topic: 'urgent' }) })
    }))

  test.each([Number.MAX_SAFE_INTEGER, 70_000])('ignores a suspicion with the implausible heartbeat %d', (heartbeat) =>
    inFramesOf(25, (scene) => scene.see(refuting(scene, 's', ofMe(scene, heartbeat)), '--')),
  )

  test("passes on a peer's refutation to another node that still suspects that peer", () =>
    inFramesOf(25, (scene) => {
      const messages = 's-r-s-'
      const expected = '----r-'

      scene.see(refuting(scene, messages).pipe(ofKind('reply'), deltasOf), expected, {
        r: [like({ name: 'p', heartbeat: 51 })],
      })
    }))
})
