import { Admission } from '../../../src/core/replication/acceptance.js'
import type { DigestRow } from '../../../src/core/state/messages/message.js'
import { Parts } from '../support/context.js'
import { addressOf, delta, row } from '../support/make.js'
import { generationAt } from '../support/settings.js'

const graceMs = 10_000
const yearMs = 366 * 24 * 3_600_000
const [knownGeneration, laterGeneration] = [generationAt(0), generationAt(1000)]
const farAhead = generationAt(101 * yearMs)

/** A node that knows p, with a limit of three peers. */
const node = () => {
  const parts = new Parts({ failedGraceMs: graceMs, maxPeers: 3 })
  const p = parts.meet('p', { generation: knownGeneration })
  const admission = new Admission(parts.context, parts.peers)
  /** Whether the node still asks p for unknown peers. */
  const isOpenToP = (): boolean => parts.peers.asksForUnknownPeersAt(addressOf('p'))
  const reported = (): string[] => parts.diagnostics.map(({ kind }) => kind)
  return { parts, p, admission, isOpenToP, reported }
}

const failedFor = (ageMs: number): Partial<DigestRow> => ({ status: 'failed', ageMs })

describe('gossip about a peer', () => {
  it.each<[string, Partial<DigestRow>, boolean]>([
    ['that is alive is accepted', {}, false],
    ['that failed less than `failedGraceMs` ago is accepted', failedFor(graceMs - 1), false],
    ['that failed `failedGraceMs` ago is ignored', failedFor(graceMs), true],
    ['that left long ago is accepted, if this node knows the peer', { status: 'left', ageMs: graceMs }, false],
  ])('%s', (_, life, isPassedOver) => {
    const { p, admission } = node()
    expect(admission.skipLongGone(row(life), p, 'p')).toBe(isPassedOver)
    expect(admission.acceptDelta(delta(life), p, 'p')).toBe(!isPassedOver)
  })

  it('that left long ago is ignored, if this node does not know the peer', () => {
    const gone = delta({ name: 'x', status: 'left', ageMs: graceMs })
    expect(node().admission.acceptDelta(gone, undefined, 'p')).toBe(false)
  })

  it('that is unknown and long gone shows that the sender has a longer grace time', () => {
    const { p, admission, isOpenToP } = node()
    admission.skipLongGone(row(failedFor(graceMs)), p, 'p')
    admission.skipLongGone(row({ name: 'x', ...failedFor(graceMs - 1) }), undefined, 'p')
    expect(isOpenToP()).toBe(true)
    admission.skipLongGone(row({ name: 'x', ...failedFor(graceMs) }), undefined, 'p')
    expect(isOpenToP()).toBe(false)
  })
})

describe('an unknown peer', () => {
  it('is requested and accepted', () => {
    const { admission } = node()
    expect(admission.acceptRow(row({ name: 'x' }), undefined, 'p')).toBe(true)
    expect(admission.acceptDelta(delta({ name: 'x' }), undefined, 'p')).toBe(true)
  })

  it('is refused if its clock is more than 100 years ahead', () => {
    const { admission } = node()
    expect(admission.acceptRow(row({ name: 'x', generation: farAhead }), undefined, 'p')).toBe(false)
    expect(admission.acceptDelta(delta({ name: 'x', generation: farAhead }), undefined, 'p')).toBe(false)
  })

  it('is refused and reported at the limit, unless it can evict a departed peer', () => {
    const { parts, admission, reported } = node()
    parts.meet('q')
    const r = parts.meet('r')
    expect(admission.acceptRow(row({ name: 'x' }), undefined, 'p')).toBe(false)
    expect(admission.acceptDelta(delta({ name: 'x' }), undefined, 'p')).toBe(false)
    expect(reported()).toEqual(['too-many-peers', 'too-many-peers'])
    r.setStatus('failed', 0, 0)
    expect(admission.acceptDelta(delta({ name: 'x' }), undefined, 'p')).toBe(true)
    expect(admission.acceptDelta(delta({ name: 'x', ...failedFor(10) }), undefined, 'p')).toBe(false)
  })

  it('is refused if it was forgotten and the gossip is old', () => {
    const { parts, admission, isOpenToP } = node()
    const x = parts.meet('x', { heartbeat: 7 })
    x.setStatus('failed', 0, 0)
    parts.nowMs = graceMs
    parts.peers.forget(x)
    expect(isOpenToP()).toBe(true)
    expect(admission.acceptDelta(delta({ name: 'x', heartbeat: 7 }), undefined, 'p')).toBe(false)
    expect(isOpenToP()).toBe(false)
    expect(admission.acceptDelta(delta({ name: 'x', heartbeat: 8 }), undefined, 'p')).toBe(true)
  })
})

describe('a generation of a known peer', () => {
  it.each<[string, number, boolean]>([
    ['is accepted if it is the known one', knownGeneration, true],
    ['is accepted if it is later', laterGeneration, true],
    ['is ignored if it is earlier', knownGeneration - 1, false],
    ['is ignored if it is more than 100 years ahead', farAhead, false],
  ])('%s', (_, generation, isTaken) => {
    const { parts, p, admission } = node()
    for (const name of ['q', 'r']) parts.meet(name)
    expect(admission.acceptDelta(delta({ generation }), p, 'p')).toBe(isTaken)
  })

  it('stays accepted if it is the known one, however far ahead it looks', () => {
    const { parts, admission } = node()
    const broken = parts.meet('broken', { generation: farAhead })
    expect(admission.acceptDelta(delta({ name: 'broken', generation: farAhead }), broken, 'p')).toBe(true)
  })

  it('is requested only if it is later and the peer is no longer gossiped', () => {
    const { parts, p, admission } = node()
    for (const name of ['q', 'r']) parts.meet(name)
    const isWanted = (generation: number): boolean => admission.acceptRow(row({ generation }), p, 'p')
    expect(isWanted(laterGeneration)).toBe(false)
    p.setStatus('failed', 0, 0)
    parts.nowMs = graceMs / 2 - 1
    expect(isWanted(laterGeneration)).toBe(false)
    parts.nowMs = graceMs / 2
    expect([knownGeneration - 1, knownGeneration, laterGeneration, farAhead].map(isWanted)).toEqual([
      false,
      false,
      true,
      false,
    ])
  })
})
