import { VirtualTimeScheduler } from 'rxjs'
import { acceptsDelta, acceptsRow, isLongGone, mergeRow } from '../../../../src/gossip/core/replication/merge.js'
import type { DigestRow } from '../../../../src/gossip/core/state/messages/message.js'
import { delta, row } from '../support/make.js'
import { generationAt } from '../support/settings.js'
import { meet, stateWith, takeDiagnostics } from '../support/state.js'

const graceMs = 10_000
const yearMs = 366 * 24 * 3_600_000
const knownGeneration = generationAt(0)
const laterGeneration = generationAt(1000)
const farAhead = generationAt(101 * yearMs)

/** Creates a node that knows `p` and has room for three peers. */
const node = () => {
  const clock = new VirtualTimeScheduler()
  const state = stateWith(clock, { failedGraceMs: graceMs, maxPeers: 3 })
  const p = meet(state, 'p', { generation: knownGeneration })
  /** Whether the node still asks p for unknown peers. */
  const isOpenToP = (): boolean => state.peers.asksForUnknown(p)
  return { clock, state, p, isOpenToP }
}

const failedFor = (ageMs: number): Partial<DigestRow> => ({ status: 'failed', ageMs })

describe('gossip about a peer', () => {
  it.each<[string, Partial<DigestRow>, boolean]>([
    ['is accepted if the peer is alive', {}, false],
    ['is accepted if the peer failed less than `failedGraceMs` ago', failedFor(graceMs - 1), false],
    ['is ignored once the peer has been down for `failedGraceMs`', failedFor(graceMs), true],
    ['is accepted if the peer left long ago but this node still knows it', { status: 'left', ageMs: graceMs }, false],
  ])('%s', (_, life, isPassedOver) => {
    const { state } = node()
    expect(isLongGone(state, row(life), 'p')).toBe(isPassedOver)
    expect(acceptsDelta(state, delta(life), 'p')).toBe(!isPassedOver)
  })

  it("is ignored if the peer left long ago and this node doesn't know it", () => {
    const gone = delta({ name: 'x', status: 'left', ageMs: graceMs })
    expect(acceptsDelta(node().state, gone, 'p')).toBe(false)
  })

  it('makes the node stop asking the sender for unknown peers, if that peer is unknown and failed long ago', () => {
    const { state, isOpenToP } = node()
    isLongGone(state, row(failedFor(graceMs)), 'p')
    isLongGone(state, row({ name: 'x', ...failedFor(graceMs - 1) }), 'p')
    expect(isOpenToP()).toBe(true)
    isLongGone(state, row({ name: 'x', ...failedFor(graceMs) }), 'p')
    expect(isOpenToP()).toBe(false)
  })
})

describe('an unknown peer', () => {
  it("isn't requested until a later digest if 1,024 requests are already queued", () => {
    const { state } = node()
    for (let i = 0; i <= 1024; i++) mergeRow(state, row({ name: `x${i}` }), 'p')
    expect(state.peers.takeRequested()).toHaveLength(1024)
    mergeRow(state, row({ name: 'x1024' }), 'p')
    expect(state.peers.takeRequested()).toEqual(['x1024'])
  })

  it('is requested and accepted', () => {
    const { state } = node()
    expect(acceptsRow(state, row({ name: 'x' }), 'p')).toBe(true)
    expect(acceptsDelta(state, delta({ name: 'x' }), 'p')).toBe(true)
  })

  it('is rejected if its clock is more than 100 years ahead', () => {
    const { state } = node()
    expect(acceptsRow(state, row({ name: 'x', generation: farAhead }), 'p')).toBe(false)
    expect(acceptsDelta(state, delta({ name: 'x', generation: farAhead }), 'p')).toBe(false)
  })

  it("is rejected and reported at maxPeers, unless it's alive and can evict a failed peer", () => {
    const { state } = node()
    meet(state, 'q')
    const r = meet(state, 'r')
    expect(acceptsRow(state, row({ name: 'x' }), 'p')).toBe(false)
    expect(acceptsDelta(state, delta({ name: 'x' }), 'p')).toBe(false)
    expect(takeDiagnostics(state)).toMatchObject([{ kind: 'limit-exceeded' }])
    state.peers.setStatus(r, 'failed')
    expect(acceptsDelta(state, delta({ name: 'x' }), 'p')).toBe(true)
    expect(acceptsDelta(state, delta({ name: 'x', ...failedFor(10) }), 'p')).toBe(false)
  })

  it('is rejected if it was forgotten and the gossip has no newer heartbeat', () => {
    const { clock, state, isOpenToP } = node()
    const x = meet(state, 'x', { heartbeat: 7 })
    state.peers.setStatus(x, 'failed')
    clock.frame = graceMs
    state.peers.forget(x)
    expect(isOpenToP()).toBe(true)
    expect(acceptsDelta(state, delta({ name: 'x', heartbeat: 7 }), 'p')).toBe(false)
    expect(isOpenToP()).toBe(false)
    expect(acceptsDelta(state, delta({ name: 'x', heartbeat: 8 }), 'p')).toBe(true)
  })
})

describe("a known peer's generation", () => {
  it.each<[string, number, boolean]>([
    ["is accepted if it's the current one", knownGeneration, true],
    ["is accepted if it's newer", laterGeneration, true],
    ["is ignored if it's older", knownGeneration - 1, false],
    ["is ignored if it's more than 100 years in the future", farAhead, false],
  ])('%s', (_, generation, isTaken) => {
    const { state } = node()
    for (const name of ['q', 'r']) meet(state, name)
    expect(acceptsDelta(state, delta({ generation }), 'p')).toBe(isTaken)
  })

  it('is accepted if the node has already stored it, no matter how far in the future it is', () => {
    const { state } = node()
    state.peers.add(delta({ name: 'broken', generation: farAhead }))
    expect(acceptsDelta(state, delta({ name: 'broken', generation: farAhead }), 'p')).toBe(true)
  })

  it("is requested from a digest's sender only if it's newer and the node has stopped gossiping about the peer", () => {
    const { clock, state, p } = node()
    for (const name of ['q', 'r']) meet(state, name)
    const isWanted = (generation: number): boolean => acceptsRow(state, row({ generation }), 'p')
    expect(isWanted(laterGeneration)).toBe(false)
    state.peers.setStatus(p, 'failed')
    clock.frame = graceMs / 2 - 1
    expect(isWanted(laterGeneration)).toBe(false)
    clock.frame = graceMs / 2
    expect([knownGeneration - 1, knownGeneration, laterGeneration, farAhead].map(isWanted)).toEqual([
      false,
      false,
      true,
      false,
    ])
  })
})
