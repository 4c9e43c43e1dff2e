import * as fc from 'fast-check'
import { Victim } from './victim.js'

const lives = Number(process.env.LIARS ?? 100)

test(
  "forged messages don't break a node's limits, internal counts, encoding or event order",
  async () => {
    const seeds = fc.noShrink(fc.nat())
    await fc.assert(
      fc.property(seeds, (seed) => new Victim(seed).live(400)),
      { numRuns: lives },
    )
  },
  1000 * lives,
)
