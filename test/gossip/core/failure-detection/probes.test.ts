import { merge, mergeAll } from 'rxjs'
import {
  disconnectedPeers,
  peersToReprobe,
  sendProbes,
  silentPeers,
} from '../../../../src/gossip/core/failure-detection/probes.js'
import { Suspicion } from '../../../../src/gossip/core/state/evidence/suspicion.js'
import { failedProbesOf } from '../../../../src/gossip/core/state/peers/phi-of-peer.js'
import { declareLeft } from '../../../../src/gossip/core/state/peers/status-changes.js'
import { chances } from '../../../support/virtual-time.js'
import { inFramesOf, suspicion } from '../support/scene.js'

const names = (count: number, prefix = 'n') => Array.from({ length: count }, (_, i) => `${prefix}${i}`)

test("sendProbes doesn't probe a peer again until the last probe is answered or overdue, and skips peers that left", () =>
  inFramesOf(50, ({ state, peers, network, hot, see }) => {
    const { p, q, l } = peers('p', 'q', 'l')
    declareLeft(state, l, 0)
    const { ask, asked$ } = network({ q: '--r' })
    const targets = ' ppqqp-p-qlp-p'
    const expected = 'p-q---p-q---p'

    see(merge(asked$, sendProbes(hot(targets, { p, q, l }), ask, state)), expected)
  }))

test('a peer that closes a connection is redialled once, 40 ms later', () =>
  inFramesOf(10, ({ state, scheduler, peers, hot, see }) => {
    peers('p')
    const closed = '  p-p--x--p-----'
    const expected = '----p-------p-'

    see(disconnectedPeers(hot(closed, { p: 'p:1', x: 'unknown:1' }), state, scheduler), expected)
  }))

describe('silent peers', () => {
  test('are probed every heartbeat once their silence is unusual, until they answer or become suspects', () =>
    inFramesOf(1000, ({ state, peers, act, hot, see }) => {
      const { p } = peers('p')
      const events = '    -------a------s--'
      const heartbeats = '-hhhhhhhhhhhhhhhh'
      const expected = '  -----pp-----pp---'

      act(events, {
        a: () => p.liveness.acknowledged(),
        s: () => {
          Object.assign(p.liveness, { suspicion: new Suspicion() })
        },
      })
      see(silentPeers(hot(heartbeats), state), expected)
    }))

  test('are probed sooner at rest once a peer is suspected, even after that peer has been declared failed', () =>
    inFramesOf(1000, ({ state, peers, act, hot, see }) => {
      const { gone } = peers('p', 'gone')
      state.peers.restedUntilMs = Infinity
      const events = '    -sf--'
      const heartbeats = '-hhhh'
      const expected = '  ---pp'

      act(events, {
        s: () => gone.liveness.suspect({ ...suspicion('a'), heartbeat: 5 }),
        f: () => state.peers.setStatus(gone, 'failed'),
      })
      see(silentPeers(hot(heartbeats), state), expected)
    }))

  test.each([
    ['32 of 100', 100, 0, 32],
    ['all 4 of 4', 4, 0, 4],
    ['2 of 20 when 79 other peers share the work', 20, 79, 2],
  ])('are sampled for probing on each heartbeat: %s', (_, silent, others, count) =>
    inFramesOf(5000, ({ state, peers, act, hot, counts, see }) => {
      peers(...names(silent))
      act('-m', { m: () => peers(...names(others, 'other')) })
      const random = chances(0.05, ...Array<number>(9).fill(0.15)) // each peer has an 8 in 80 chance, and one draw in ten falls below it
      see(counts(silentPeers(hot('-h'), { ...state, random })), '-n', { n: count })
    }),
  )
})

describe('peers that failed a probe', () => {
  test('are probed again immediately, but at most 8 per evaluation interval', () =>
    inFramesOf(50, ({ state, scheduler, peers, hot, counts, see }) => {
      const all = Object.values(peers(...names(20)))
      for (const peer of all) failedProbesOf(state, peer)
      const evaluations = 'o-a--------------a-'
      const expected = '   o----m-----------m-'

      const each = all.map((peer) => ({ peer, phi: 1 }))
      const evaluations$ = hot(evaluations, { o: each.slice(0, 1), a: each }).pipe(mergeAll())
      see(counts(peersToReprobe(evaluations$, state, scheduler)), expected, { o: 1, m: 8 })
    }))

  test("aren't probed again while helpers are probing them, or once the suspicion is confirmed", () =>
    inFramesOf(250, ({ state, scheduler, peers, act, hot, see }) => {
      const { p } = peers('p', 'a', 'b', 'c')
      const suspect = (reporters: string) => () => p.liveness.suspect(suspicion(reporters))
      failedProbesOf(state, p)
      const events = '     --h-s-c--'
      const evaluations = 'ppppppppp'
      const expected = '   pp--pp---'

      act(events, {
        h: () => {
          p.liveness.failedProbes!.areHelpersAsked = true
        },
        s: suspect('a'),
        c: suspect('abc'),
      })
      see(peersToReprobe(hot(evaluations, { p: { peer: p, phi: 9 } }), state, scheduler), expected)
    }))
})

test('a node at maxPeers keeps probing a suspect even after the suspicion is confirmed', () =>
  inFramesOf(250, ({ state, scheduler, peers, hot, see }) => {
    const { p } = peers('p')
    peers(...Array.from({ length: state.settings.maxPeers - 1 }, (_, i) => `n${i}`))
    Object.assign(p.liveness, { suspicion: new Suspicion() })
    p.liveness.suspicion!.merge(suspicion('abc'), { awakeMs: 0, monotonicMs: 0, wallMs: 0 })
    see(peersToReprobe(hot('pp-', { p: { peer: p, phi: 9 } }), state, scheduler), 'pp-')
  }))
