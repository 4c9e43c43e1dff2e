import { filter, interval, map, merge, tap } from 'rxjs'
import { expireDue } from '../../../../src/gossip/core/expiry/expire.js'
import { checkRenewals } from '../../../../src/gossip/core/expiry/renewal-checks.js'
import { delta, set } from '../support/make.js'
import { inFramesOf, rumor, type Scene, senderOf } from '../support/scene.js'

const lease = (version: number) => [delta({ ...senderOf('p'), entries: [set(version, 'lease', 1, 1500)] })]
const otherWrite = [delta({ ...senderOf('p'), fromVersion: 1, entries: [set(2, 'other')] })]

/**
 * Runs renewal checks for a lease that `p` wrote and `h` relayed. The lease lasts 10 frames, and the last 6 are the
 * renewal margin. Emits the name of each peer that we ask, and `e` when the lease expires.
 */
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

test('checkRenewals sends no requests while renewals arrive on time', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { writes: 'a--b' }), '------')))

test('checkRenewals asks a responsive writer only once before its value expires', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { answers: { p: 'r' } }), '----p-----e---')))

test("checkRenewals doesn't ask the writer after a write to another key arrives directly from it", () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { writes: 'a--p', answers: { p: 'r' } }), '--------')))

test('checkRenewals still asks the writer after a write to another key arrives through a relay', () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, { writes: 'a--h', answers: { p: 'r' } }), '----p---')))

test("checkRenewals asks another peer if the writer doesn't answer, and the value still expires on time", () =>
  inFramesOf(150, (scene) => scene.see(reader(scene, {}), '----ph-h-h(pe)')))

test('checkRenewals sends no requests about a writer that has failed', () =>
  inFramesOf(150, (scene) => {
    const { peers } = scene.state
    scene.act('--f', { f: () => peers.setStatus(peers.get('p')!, 'failed') })
    scene.see(reader(scene, {}), '----------e---')
  }))

test('checkRenewals asks again after a local pause, and the answer lets the value expire on time', () =>
  inFramesOf(150, (scene) => {
    const pauses = '  -------x------'
    const expected = '----p--p--e---'
    scene.see(reader(scene, { pauses, answers: { p: 'r' } }), expected)
  }))
