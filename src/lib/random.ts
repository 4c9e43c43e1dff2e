import { randomBytes } from 'node:crypto'
import { uniformInt } from 'pure-rand/distribution/uniformInt'
import { xoroshiro128plus } from 'pure-rand/generator/xoroshiro128plus'
import type { Random } from './pure/random.js'

/** For jitter and other choices that need not differ between processes. */
export const systemRandom: Random = () => Math.random()

/**
 * At least four random bytes that differ between processes, even if they were restored from one memory snapshot. Such processes share
 * the state of `Math.random` and that of `randomBytes`, so this mixes in the clock at its full resolution.
 */
export const uniqueBytes = (count: number): Buffer => {
  const bytes = randomBytes(count)
  const nowNs = performance.now() * 1e6
  bytes.writeInt32LE(bytes.readInt32LE() ^ nowNs)
  return bytes
}

/** An id of this process or of one of its parts, as twice as many hex digits as it has bytes. */
export const randomId = (bytes = 16): string => uniqueBytes(bytes).toString('hex')

/** A generator whose sequence differs from that of other nodes. It gives the ids of replicas. */
export const uniqueRandom = (): Random => seededRandom(uniqueBytes(4).readInt32LE())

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
