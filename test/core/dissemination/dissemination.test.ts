import { transmitLimit } from '../../../src/core/replication/rumors.js'
import { Parts } from '../support/context.js'
import { set } from '../support/make.js'
import { membershipOf, takeRumor } from '../support/membership.js'
import { generationAt } from '../support/settings.js'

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
