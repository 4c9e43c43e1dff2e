import { map } from 'rxjs'
import { phiEvaluations } from '../../../../src/gossip/core/failure-detection/phi-evaluations.js'
import { Suspicion } from '../../../../src/gossip/core/state/evidence/suspicion.js'
import { failedProbesOf } from '../../../../src/gossip/core/state/peers/phi-of-peer.js'
import { declareFailed } from '../../../../src/gossip/core/state/peers/status-changes.js'
import { inFramesOf } from '../support/scene.js'
import { meet } from '../support/state.js'

test("a doubted peer's phi rises with silence and with each failed probe, until a fresh heartbeat arrives", () =>
  inFramesOf(125, ({ state, scheduler, peers, act, hot, see }) => {
    const { p } = peers('p')
    const fail = () => {
      failedProbesOf(state, p).unanswered += 1
    }
    const events = '  --------f----f--o---h----'
    const doubts = '  --------p----p-----------'
    const expected = '--------a-b-cde-f-g------'

    act(events, { f: fail, o: () => meet(state, 'p', { heartbeat: 2 }), h: () => meet(state, 'p', { heartbeat: 99 }) })
    const evaluations$ = phiEvaluations(hot(doubts, { p }), state, scheduler)
    const phis = { a: 1.13, b: 1.16, c: 1.2, d: 1.78, e: 1.8, f: 1.59, g: 1.61 } // o: a heartbeat too old to prove p is alive
    see(evaluations$.pipe(map(({ phi }) => Number(phi.toFixed(2)))), expected, phis)
  }))

test('a doubted peer is evaluated immediately, then on a shared timer until it answers or is declared failed', () =>
  inFramesOf(125, ({ state, scheduler, peers, act, hot, see }) => {
    const { p, q } = peers('p', 'q', 'healthy')
    failedProbesOf(state, p)
    Object.assign(q.liveness, { suspicion: new Suspicion() }) // the suspicion remains after q is declared failed
    const doubts = '  p--q-----------'
    const events = '  ---a------f----'
    const expected = 'p-pqq-q-q------'

    act(events, { a: () => p.liveness.acknowledged(), f: () => declareFailed(state, q, 9) })
    see(phiEvaluations(hot(doubts, { p, q }), state, scheduler).pipe(map(({ peer }) => peer)), expected)
  }))

test('phiEvaluations emits nothing in a healthy cluster, and completes as soon as its source does', () =>
  inFramesOf(1000, ({ state, scheduler, peers, hot, see }) => {
    const doubts = '  ------|'
    const expected = '------|'

    see(phiEvaluations(hot(doubts, peers('p', 'q')), state, scheduler), expected)
  }))
