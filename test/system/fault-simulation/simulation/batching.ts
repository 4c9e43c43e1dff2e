import { seededRandom } from '../../../../src/lib/random.js'
import { Dice } from './dice.js'
import { type Action, type FaultSimulation, forcedBatching } from './simulation.js'

/**
 * Returns the simulation with batching forced on. Few of the generated writes are rewrites, so unless the simulation
 * has leases, two nodes also publish a `load` value regularly.
 */
export const batchingVariantOf = (simulation: FaultSimulation): FaultSimulation => {
  const { seed, nodes, options, leases, actions, endsMs } = simulation
  const dice = new Dice(seededRandom(seed))
  const loads = leases === undefined ? dice.some(nodes, 2).flatMap((node) => loadsOf(dice, node, endsMs)) : []
  return {
    ...simulation,
    options: { ...options, ...forcedBatching },
    actions: [...actions, ...loads].sort((a, b) => a.atMs - b.atMs),
  }
}

const loadsOf = (dice: Dice, node: string, endsMs: number): Action[] => {
  const everyMs = dice.between(500, 2000)
  const expiry = dice.chance(0.5) ? { ttlMs: 10_000 } : {}
  const times = Array.from({ length: Math.ceil(endsMs / everyMs) }, (_, i) => i * everyMs)
  return times.map((atMs) => ({ atMs, kind: 'write', node, keys: ['load'], bytes: 0, ...expiry }))
}
