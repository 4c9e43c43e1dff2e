import { Lag } from '../../../../src/gossip/core/state/maps/lag.js'

describe('Lag.passedMs', () => {
  it('is when the last awaited version was heard of, as long as the waits stay about equally long', () => {
    const lag = new Lag(100, 0)
    lag.update(200, 99, 900)
    expect(lag.passedMs).toBe(-Infinity)
    lag.update(210, 100, 1000)
    expect(lag.passedMs).toBe(0)
    lag.update(300, 210, 1900)
    expect(lag.passedMs).toBe(1000)
  })

  it("doesn't advance while the waits keep halving", () => {
    const lag = new Lag(1000, 0)
    lag.update(1100, 1000, 8000)
    lag.update(1110, 1100, 9000)
    lag.update(1111, 1110, 9100)
    expect(lag.passedMs).toBe(0)
  })
})
