import { uniformInt } from 'pure-rand/distribution/uniformInt'
import { xoroshiro128plus } from 'pure-rand/generator/xoroshiro128plus'
import type { Random } from '../core/lib/random.js'

export const systemRandom: Random = () => Math.random()

/** How many numbers to discard. Similar seeds begin with similar numbers. */
const warmUp = 32

/**
 * A deterministic generator: the same seed gives the same sequence on every machine.
 *
 * @example const random = seededRandom(42)
 */
export const seededRandom = (seed: number): Random => {
  const generator = xoroshiro128plus(seed)
  const span = 2 ** 30
  for (let i = 0; i < warmUp; i++) uniformInt(generator, 0, 1)
  return () => uniformInt(generator, 0, span - 1) / span
}
