import { transmitLimit } from '../../../src/core/dissemination/dissemination.js'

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
  ])('%i nodes, %d of all exchanges unanswered: %i', (nodes, failureRate, repeats) => {
    expect(transmitLimit(settings, nodes, failureRate)).toBe(repeats)
  })

  it('scales with rumorRepeats, and is never lower', () => {
    expect(transmitLimit({ rumorRepeats: 1, rumorFanout: 8 }, 3, 0.1)).toBe(1)
    expect(transmitLimit({ rumorRepeats: 2, rumorFanout: 8 }, 3, 0.75)).toBe(4)
  })
})
