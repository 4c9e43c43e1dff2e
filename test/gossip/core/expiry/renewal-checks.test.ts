import { filter, interval, map, merge, tap } from 'rxjs'
import { expireDue } from '../../../../src/gossip/core/expiry/expire.js'
import { checkRenewals } from '../../../../src/gossip/core/expiry/renewal-checks.js'
import { delta, set } from '../support/make.js'
import { inFramesOf, rumor, type Scene, senderOf } from '../support/scene.js'

const lease = (version: number) => [delta({ ...senderOf('p'), entries: [set(version, 'lease', 1, 1500)] })]
const otherWrite = [delta({ ...senderOf('p'), fromVersion: 1, entries: [set(2, 'other')] })]

/** The writer `p` has a lease of 10 frames, which arrives through the relay `h`. Its last 6 frames are the margin. */
const reader = (scene: Scene, { writes = 'a', pauses = '', answers = {} }) => {
  const { state, scheduler, hot, effects$ } = scene
  scene.peers('p', 'h')
  const { ask, asked$ } = scene.network(answers)
  const merged$ = scene.receive(writes, {
    a: rumor('h', { deltas: lease(1) }),
    b: rumor('h', { deltas: lease(2) }),
    p: rumor('p', { deltas: otherWrite }),
    h: rumor('h', { deltas: otherWrite }),
  })
  const delays$ = hot(pauses, { x: { lostMs: 1, idleMs: 1, suspendedMs: 0 } })
  const steps$ = interval(50, scheduler).pipe(tap(() => expireDue(state)))
  const expiries$ = effects$.pipe(
    filter((effect) => effect.kind === 'update' && effect.update.kind === 'expired'),
    map(() => 'e'),
  )
  return merge(asked$, expiries$, checkRenewals({ steps$, delays$, merged$ }, ask, state, scheduler))
}

test('a node asks nothing while renewals arrive in time', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { writes: 'a--b' }), '------')))

test('a value that runs out costs one exchange with its writer', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { answers: { p: 'r' } }), '----p-----e---')))

test('a write of another key counts as an answer if it comes directly from the writer', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { writes: 'a--p', answers: { p: 'r' } }), '--------')))

test('a write of another key does not count as an answer if it comes through a relay', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { writes: 'a--h', answers: { p: 'r' } }), '----p---')))

test('while the writer is silent, a node asks another peer, and the value still expires on time', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, {}), '----ph-h-h(pe)')))

test('a node asks nothing about a writer that has failed', () =>
  inFramesOf(150, (scene) => {
    const { peers } = scene.state
    scene.act('--f', { f: () => peers.setStatus(peers.get('p')!, 'failed') })
    scene.see(reader(scene, {}), '----------e---')
  }))

test('a node asks again after its own pause, and the answer ends its hold', () =>
  inFramesOf(150, (scene) => {
    const pauses = '  -------x------'
    const expected = '----p--p--e---'
    scene.see(reader(scene, { pauses, answers: { p: 'r' } }), expected)
  }))
