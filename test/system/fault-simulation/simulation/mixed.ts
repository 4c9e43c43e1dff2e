import { isLeft } from 'fp-ts/lib/Either.js'
import type { Config, FlatOptions } from '../../../../src/gossip/node/options/config.js'
import { parseOptions } from '../../../../src/gossip/node/options/parse.js'
import type { Dice } from './dice.js'
import { seedsOf, type FaultSimulation } from './simulation.js'

/** The options that may differ between hosts, with their possible values. */
const draws = {
  roundIntervalMs: (dice) => dice.one([500, 1000, 2000]),
  heartbeatIntervalMs: (dice) => dice.one([100, 500, 1000, 3000]),
  failedGraceMs: (dice) => dice.between(4000, 20_000),
  tombstoneGraceMs: (dice) => dice.between(200, 5000),
  rumorFanout: (dice) => dice.one([0, 1, 3]),
  rumorRepeats: (dice) => dice.between(1, 4),
  suspectPhi: (dice) => dice.one([4, 8, 11, 14]),
  maxDigestBytes: (dice) => dice.one([200, 400, 800]),
  maxPeers: (dice, nodes) => dice.between(1, Math.max(1, nodes - 2)),
  maxKeysPerPeer: (dice) => dice.between(2, 12),
  maxStateBytes: (dice) => dice.between(1024, 6000),
} as const satisfies Partial<Record<keyof FlatOptions, (dice: Dice, nodes: number) => number>>

type Mixed = keyof typeof draws

/** The options that differ between hosts in some simulations. All other options are the same on every node. */
export const mixedOptions = Object.keys(draws) as readonly Mixed[]

/** One in this many simulations gives its nodes different options. */
const oneSimulationIn = 3

/**
 * Draws different options for some hosts, as in a rolling update. Seeds keep the full peer limit, because a node that
 * no seed accepts might never be discovered.
 */
export const drawMixed = (
  dice: Dice,
  hosts: readonly string[],
  simulation: Pick<FaultSimulation, 'nodes' | 'options'>,
): Own => {
  if (!dice.chance(1 / oneSimulationIn)) return {}
  const seeds = seedsOf(simulation)
  const isRoomy = (simulation.options.maxPeers ?? Infinity) >= simulation.nodes.length
  const some = dice.some(mixedOptions, dice.between(1, 4))
  return Object.fromEntries(
    hosts.map((host) => {
      const its = some.filter((option) => option !== 'maxPeers' || (isRoomy && !seeds.includes(host)))
      const differing = its.filter(() => dice.chance(0.5))
      return [
        host,
        Object.fromEntries(differing.map((option) => [option, draws[option](dice, simulation.nodes.length)])),
      ]
    }),
  )
}

type Own = NonNullable<FaultSimulation['own']>

/** Returns the options for the node on a host, including that host's overrides. */
export const optionsOn = (
  { options, own = {} }: Pick<FaultSimulation, 'options' | 'own'>,
  host: string,
): FaultSimulation['options'] => ({
  ...options,
  ...own[host],
})

/** Returns a host's validated config, with defaults filled in. */
export const configOn = (simulation: Pick<FaultSimulation, 'options' | 'own'>, host: string): Config => {
  const config = parseOptions({ cluster: 'simulation' }, optionsOn(simulation, host))
  if (isLeft(config)) throw new Error(config.left)
  return config.right
}
