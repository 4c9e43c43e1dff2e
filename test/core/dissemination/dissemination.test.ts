import { transmitLimit } from '../../../src/core/dissemination/dissemination.js'
import { Parts } from '../support/context.js'
import type { LabNode } from '../support/lab-node.js'
import { Lab } from '../support/lab.js'
import { set } from '../support/make.js'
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

describe('a status rumor about an earlier generation', () => {
  it('is dropped when the peer restarts', () => {
    const parts = new Parts({ rumorFanout: 3, rumorRepeats: 2 })
    const { dissemination } = membershipOf(parts)
    parts.meet('other')
    dissemination.spreadStatus(parts.meet('p', { generation: generationAt(0) }))
    parts.meet('p', { generation: generationAt(20_000), entries: [set(1, 'k', 'x'.repeat(9000))] })
    dissemination.spread('p')
    parts.nowMs = 20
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
