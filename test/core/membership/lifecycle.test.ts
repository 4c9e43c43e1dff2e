import { heartbeatArrived, declareFailed, evictOneGone, isStale } from '../../../src/core/state/peers/status-changes.js'
import { phiOf, silencePhi } from '../../../src/core/state/peers/phi-of-peer.js'
import type { Replica } from '../../../src/core/state/peers/replica.js'
import { Parts } from '../support/context.js'

describe('the silence of a peer', () => {
  const silentFor = (parts: Parts, ms: number): number => {
    parts.nowMs = ms
    return silencePhi(parts.context, parts.peers.get('peer') as Replica)
  }

  const met = (): Parts => {
    const parts = new Parts()
    parts.meet('peer')
    return parts
  }

  it('is judged by the digest coverage during the silence, not by the current coverage', () => {
    const parts = met()
    const { settings, coverage } = parts.context
    coverage.record(0.1, 0)
    expect(silentFor(parts, 20_000)).toBeLessThan(settings.probePhi)
    coverage.record(1, 20_000)
    expect(silentFor(parts, 20_500)).toBeLessThan(settings.probePhi)
    expect(silentFor(parts, 60_000)).toBeGreaterThan(settings.suspectPhi)
  })

  it('exceeds `suspectPhi` after 20.5 s with full digest coverage', () => {
    const parts = met()
    expect(silentFor(parts, 20_500)).toBeGreaterThan(parts.context.settings.suspectPhi)
  })

  it('stays suspicious if the digest coverage falls only at its end', () => {
    const parts = met()
    parts.context.coverage.record(0.1, 20_000)
    expect(silentFor(parts, 20_500)).toBeGreaterThan(parts.context.settings.suspectPhi)
  })
})

test('a failure reports the silence in whole milliseconds', () => {
  const parts = new Parts()
  const peer = parts.meet('peer')
  peer.announced = true
  declareFailed(parts.context, peer, 12.5, 8499.600000023842)
  expect(parts.effects).toMatchObject([{ kind: 'membership', event: { kind: 'failed', phi: 12.5, silentForMs: 8500 } }])
})

test('a peer that was introduced as failed becomes visible with its first new heartbeat', () => {
  const parts = new Parts()
  const peer = parts.meet('peer', { status: 'failed' })
  heartbeatArrived(parts.context, peer)
  declareFailed(parts.context, peer, 12, 9000)
  heartbeatArrived(parts.context, peer)
  const kinds = parts.effects.flatMap((effect) => (effect.kind === 'membership' ? [effect.event.kind] : []))
  expect(kinds).toEqual(['joined', 'failed', 'recovered'])
})

test('eviction takes peers that left, then failed ones, and never live ones', () => {
  const parts = new Parts()
  parts.meet('live')
  for (const name of ['f1', 'f2']) parts.meet(name, { status: 'failed', ageMs: 10 })
  for (const name of ['l1', 'l2']) parts.meet(name, { status: 'left', ageMs: 10 })
  const { context, peers } = parts
  const sizes = [1, 2, 3, 4].map(() => [evictOneGone(context, peers), peers.left.size, peers.failed.size])
  expect(sizes).toEqual([
    [true, 1, 2],
    [true, 0, 2],
    [true, 0, 1],
    [true, 0, 0],
  ])
  expect([evictOneGone(context, peers), peers.live.size]).toEqual([false, 1])
})

test('a heartbeat that does not refute the suspicion does not end a failure, as it may be older', () => {
  const parts = new Parts()
  const peer = parts.meet('peer', { heartbeat: 10 })
  peer.suspect({ heartbeat: 100, unansweredBy: ['q'], unreachableFrom: [] }, 0)
  expect(isStale(peer, 100)).toBe(false)
  peer.setStatus('failed', 0, 0)
  expect([100, 101].map((heartbeat) => isStale(peer, heartbeat))).toEqual([true, false])
})

test('phi adds up the silence, the failed probes, and a suspicion from another node', () => {
  const parts = new Parts()
  const { context } = parts
  const peer = parts.meet('peer', { heartbeat: 10 })
  const before = phiOf(context, peer)
  peer.addFailedProbes(10).unreachable = 1
  expect(phiOf(context, peer) - before).toBeCloseTo(3)
  peer.suspect({ heartbeat: 100, unansweredBy: ['me'], unreachableFrom: [] }, 0)
  expect(phiOf(context, peer) - before).toBeCloseTo(3)
  peer.suspect({ heartbeat: 100, unansweredBy: ['q'], unreachableFrom: [] }, 0)
  expect(phiOf(context, peer) - before).toBeCloseTo(3 + context.settings.suspectPhi)
})
