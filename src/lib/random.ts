import { randomBytes } from 'node:crypto'
import { uniformInt } from 'pure-rand/distribution/uniformInt'
import { xoroshiro128plus } from 'pure-rand/generator/xoroshiro128plus'
import type { Random } from './pure/random.js'

export const systemRandom: Random = () => Math.random()

/**
 * An id of this process or of one of its parts, as twice as many hex digits as it has bytes.
 *
 * `randomUUID` takes its ids from a cache, so all processes that start from one snapshot would get the same ones.
 */
export const randomId = (bytes = 16): string => randomBytes(bytes).toString('hex')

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
