import { VirtualTimeScheduler } from 'rxjs'
import { mergeRow } from '../../../../../src/gossip/core/replication/merge.js'
import { Suspicion } from '../../../../../src/gossip/core/state/evidence/suspicion.js'
import { failedProbesOf, isSilent, phiOf } from '../../../../../src/gossip/core/state/peers/phi-of-peer.js'
import { declareFailed } from '../../../../../src/gossip/core/state/peers/status-changes.js'
import type { NodeState } from '../../../../../src/gossip/core/state/node-state.js'
import { row } from '../../support/make.js'
import { meet, stateOn } from '../../support/state.js'

const takeEvents = ({ journal }: NodeState) =>
  journal.take().flatMap((effect) => (effect.kind === 'membership' ? [effect.event] : []))

const suspicionOf = (reporter: string): Suspicion => {
  const suspicion = new Suspicion()
  suspicion.merge(
    { heartbeat: 100, unansweredBy: [reporter], unreachableFrom: [] },
    { awakeMs: 0, monotonicMs: 0, wallMs: 0 },
  )
  return suspicion
}

test('a new peer counts as silent after 7 s without a heartbeat, but not after 6 s', () => {
  const clock = new VirtualTimeScheduler()
  const state = stateOn(clock)
  const peer = meet(state, 'p')
  const isSilentAt = (nowMs: number): boolean => {
    clock.frame = nowMs
    return isSilent(state, peer)
  }
  expect([6000, 7000].map(isSilentAt)).toEqual([false, true])
})

test('a failure event rounds silentForMs to whole milliseconds', () => {
  const state = stateOn(new VirtualTimeScheduler())
  declareFailed(state, meet(state, 'p'), 12.5, 8499.600000023842)
  expect(takeEvents(state)).toMatchObject([{ kind: 'joined' }, { kind: 'failed', phi: 12.5, silentForMs: 8500 }])
})

test('a peer first heard of as failed only emits `joined` once its heartbeat advances', () => {
  const state = stateOn(new VirtualTimeScheduler())
  const peer = meet(state, 'p', { status: 'failed' })
  expect(takeEvents(state)).toEqual([])
  mergeRow(state, row({ heartbeat: 2 }), 'q')
  declareFailed(state, peer, 12, 9000)
  mergeRow(state, row({ heartbeat: 3 }), 'q')
  expect(takeEvents(state).map(({ kind }) => kind)).toEqual(['joined', 'failed', 'recovered'])
})

test('at `maxPeers`, new peers evict those that left, then failed ones, and never live ones', () => {
  const state = stateOn(new VirtualTimeScheduler(), { limits: { maxPeers: 5 } })
  const { live, left, failed } = state.peers
  meet(state, 'live')
  for (const name of ['f1', 'f2']) meet(state, name, { status: 'failed', ageMs: 10 })
  for (const name of ['l1', 'l2']) meet(state, name, { status: 'left', ageMs: 10 })
  const sizes = ['a', 'b', 'c', 'd', 'e'].map((name) => {
    meet(state, name)
    return `${live.size} ${left.size} ${failed.size}`
  })
  expect(sizes).toEqual(['2 1 2', '3 0 2', '4 0 1', '5 0 0', '5 0 0'])
  expect(state.peers.get('e')).toBeUndefined()
})

test('a failed peer only recovers when its heartbeat is high enough to refute the suspicion', () => {
  const state = stateOn(new VirtualTimeScheduler())
  const peer = meet(state, 'p', { heartbeat: 10 })
  Object.assign(peer.liveness, { suspicion: suspicionOf('q') })
  declareFailed(state, peer, 12)
  const changes = [100, 101].map((heartbeat) => mergeRow(state, row({ heartbeat }), 'q').map(({ kind }) => kind))
  expect(changes).toEqual([['reported-alive'], ['refuted', 'recovered']])
})

test("phi is the sum of the evidence from silence, failed probes and another node's suspicion", () => {
  const state = stateOn(new VirtualTimeScheduler())
  const peer = meet(state, 'p', { heartbeat: 10 })
  const before = phiOf(state, peer)
  failedProbesOf(state, peer).unreachable = 1
  expect(phiOf(state, peer) - before).toBeCloseTo(3)
  Object.assign(peer.liveness, { suspicion: suspicionOf('me') })
  expect(phiOf(state, peer) - before).toBeCloseTo(3)
  Object.assign(peer.liveness, { suspicion: suspicionOf('q') })
  expect(phiOf(state, peer) - before).toBeCloseTo(3 + state.settings.suspectPhi)
})
