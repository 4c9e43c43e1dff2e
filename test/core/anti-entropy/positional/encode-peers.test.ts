import fc from 'fast-check'
import { positionalCapacity } from '../../../../src/core/anti-entropy/positional/encode-peers.js'
import { jsonSizes } from '../../../../src/network/wire/sizes.js'
import { Parts } from '../../support/context.js'

const places = (maxDigestPeers: number, size: number, budget: number, isAtRest = true) =>
  positionalCapacity(new Parts({ maxDigestPeers }).context, size, budget, isAtRest)

const budgetOf = (digits: number): number => jsonSizes.positional + digits * jsonSizes.digit

describe('the heartbeats of a positional digest', () => {
  it('fit into any budget', () => {
    const sizes = fc.nat(20_000)
    const budgets = fc.nat(10_000)
    fc.assert(
      fc.property(
        fc.integer({ min: 16, max: 2000 }),
        sizes,
        budgets,
        fc.boolean(),
        (atMost, size, budget, isAtRest) => {
          const { maxPeers, isWide } = places(atMost, size, budget, isAtRest)
          expect(maxPeers).toBeGreaterThanOrEqual(0)
          if (maxPeers > 0) expect(budgetOf((isWide ? 2 : 1) * maxPeers)).toBeLessThanOrEqual(budget)
          if (isAtRest) expect(maxPeers).toBeLessThanOrEqual(atMost)
        },
      ),
    )
  })

  it('fill the budget, up to maxDigestPeers when idle', () => {
    expect(places(128, 300, budgetOf(250))).toEqual({ maxPeers: 128, isWide: false })
    expect(places(128, 300, budgetOf(250), false)).toEqual({ maxPeers: 250, isWide: false })
  })

  it('have two digits if idle digests cover less than a quarter of the peers', () => {
    expect(places(100, 400, budgetOf(1000)).isWide).toBe(false)
    expect(places(100, 401, budgetOf(1000)).isWide).toBe(true)
    expect(places(100, 401, budgetOf(1001), false)).toEqual({ maxPeers: 500, isWide: true })
  })

  it('have two digits if the budget covers less than a quarter of the peers', () => {
    expect(places(2000, 400, budgetOf(100))).toEqual({ maxPeers: 100, isWide: false })
    expect(places(2000, 401, budgetOf(100))).toEqual({ maxPeers: 50, isWide: true })
  })

  it('are left out if the budget is too small', () => {
    expect(places(128, 300, jsonSizes.positional - 1).maxPeers).toBe(0)
  })
})
