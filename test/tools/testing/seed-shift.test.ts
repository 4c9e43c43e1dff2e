// The shift depends on how `src` imports its generator, so a refactoring could turn it off without failing other tests.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { useUnshiftedSeeds } from '../../support/unshifted-seeds.js'

useUnshiftedSeeds()

test("SEED_SHIFT is added to a simulated cluster's seed", () => {
  const firstDraw = (seed: number): number => new SimulatedCluster({ seed }).random()
  const expected = firstDraw(1007)
  process.env['SEED_SHIFT'] = '1000'
  expect(firstDraw(7)).toBe(expected)
})
