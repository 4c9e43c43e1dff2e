import { transmitLimit } from '../../../src/core/dissemination/dissemination.js'
import { Parts } from '../support/context.js'
import type { LabNode } from '../support/lab-node.js'
import { Lab } from '../support/lab.js'
import { delta, set } from '../support/make.js'
import { membershipOf, takeRumor } from '../support/membership.js'
import { generationAt } from '../support/settings.js'

/** Three nodes. b has written a value that no other node has yet. */
const afterWrite = () => {
  const lab = new Lab({ rumorFanout: 3 })
  const [a, b, c] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode, LabNode]
  lab.run(10_000)
  lab.set(b, 'k', 1)
  lab.advance(200)
  lab.wire = []
  /** Whether `by` pushes a rumor about b within 400 ms. */
  const pushes = (by: LabNode): boolean => {
    const before = lab.sent.length
    for (let i = 0; i < 20; i++) lab.advance(20)
    return lab.sent
      .slice(before)
      .some(
        ({ from, message: said }) => from === by && said.type === 'rumor' && said.deltas.some((d) => d.name === 'b'),
      )
  }
  return { lab, a, b, c, pushes }
}

describe('a delta from an exchange', () => {
  it('becomes a rumor if it comes from its owner', () => {
    const { lab, a, b, pushes } = afterWrite()
    lab.exchange(b, a)
    expect(a.map('b')).toEqual({ k: 1 })
    expect(pushes(a)).toBe(true)
  })

  it('does not become a rumor if it was relayed', () => {
    const { lab, a, b, c, pushes } = afterWrite()
    lab.exchange(b, c)
    lab.exchange(c, a)
    expect(a.map('b')).toEqual({ k: 1 })
    expect(pushes(a)).toBe(false)
  })
})

test('a push that is delayed beyond `rumorOverlapMs` still starts at the first unsent write', () => {
  const lab = new Lab({ rumorFanout: 3 })
  const [a, b] = lab.cluster('a', 'b') as [LabNode, LabNode]
  lab.run(10_000)
  lab.set(a, 'k0', 0)
  lab.pushLate(a)
  expect(b.map('a')).toEqual({ k0: 0 })
  lab.sent.length = 0
  for (let i = 1; i <= 9; i++) {
    lab.advance(100)
    lab.set(a, `k${i}`, i)
  }
  for (let i = 0; i < 10; i++) lab.advance(10)
  const pushed = lab.sent.flatMap(({ from, message }) => (from === a && message.type === 'rumor' ? message.deltas : []))
  expect(pushed[0]?.fromVersion).toBeLessThanOrEqual(1)
})

test('a rumor about a new generation starts at version 0', () => {
  const lab = new Lab({ rumorFanout: 3, rumorOverlapMs: 5000 })
  const [a, b] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode]
  lab.run(10_000)
  const tell = (generation: number, version: number, fromVersion: number) => {
    const deltas = [
      delta({ name: 'p', generation, heartbeat: version, fromVersion, entries: [set(version, `k${version}`)] }),
    ]
    lab.tell(a, b, ...deltas)
  }
  const [former, later] = [generationAt(0), generationAt(20_000)]
  tell(former, 1, 0)
  for (let i = 0; i < 100; i++) lab.advance(10) // the first rumor has had all its pushes
  for (let version = 2; version <= 10; version++) {
    tell(former, version, version - 1)
    lab.advance(25)
  }
  lab.wire = []
  lab.sent.length = 0
  tell(later, 1, 0)
  for (let i = 0; i < 30; i++) lab.advance(10)
  const told = lab.sent.flatMap(({ from, message }) => (from === b && message.type === 'rumor' ? message.deltas : []))
  const ofLater = told.filter((each) => each.generation === later)
  expect(ofLater.length).toBeGreaterThan(0)
  for (const { fromVersion, entries } of ofLater) expect([fromVersion, entries.length]).toEqual([0, 1])
})

describe('a status rumor about an earlier generation', () => {
  it('is dropped when the peer restarts', () => {
    const parts = new Parts({ rumorFanout: 3, rumorRepeats: 2 })
    const { dissemination } = membershipOf(parts)
    parts.meet('other')
    dissemination.spreadStatus(parts.meet('p', { generation: generationAt(0) }))
    parts.meet('p', { generation: generationAt(20_000), entries: [set(1, 'k', 'x'.repeat(9000))] })
    dissemination.spread('p', 0)
    parts.nowMs = dissemination.nextPushMs
    dissemination.push()
    const [push] = takeRumor(parts)
    expect(push?.said.deltas.map(({ name }) => name)).toEqual(['p'])
  })
})

const settings = { rumorRepeats: 3, rumorFanout: 3 }

describe('the transmit limit', () => {
  it.each([
    [2, 0, 3],
    [100, 0.02, 3],
    [1000, 0.02, 4],
    [10_000, 0.02, 5],
    [10, 0.75, 6],
    [100, 0.75, 6],
    [1000, 0.75, 8],
    [10_000, 0.75, 9],
    [10_000, 0.95, 20],
  ])('for %i nodes at a loss rate of %d is %i', (nodes, failureRate, repeats) => {
    expect(transmitLimit(settings, nodes, failureRate)).toBe(repeats)
  })

  it('scales with rumorRepeats, and is never lower', () => {
    expect(transmitLimit({ rumorRepeats: 1, rumorFanout: 8 }, 3, 0.1)).toBe(1)
    expect(transmitLimit({ rumorRepeats: 2, rumorFanout: 8 }, 3, 0.75)).toBe(4)
  })
})
