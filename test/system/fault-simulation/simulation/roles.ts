import { seededRandom } from '../../../../src/lib/random.js'
import { Dice } from './dice.js'
import { type FaultSimulation, hostsOf } from './simulation.js'

/** Leaves room for a prefix within the 64 characters that a role may have. */
const maxPaddingLength = 50

/**
 * Returns the simulation with roles and a zone on most hosts. Every delta repeats them, so they must count toward each
 * message's size. They grow with `maxMessageBytes`, and differ between hosts, since a message lists equal ones once.
 */
export const variantWithRoles = (simulation: FaultSimulation): FaultSimulation => {
  const { seed, options, zones } = simulation
  const dice = new Dice(seededRandom(seed))
  const padding = 'é'.repeat(Math.min(maxPaddingLength, (options.maxMessageBytes ?? Infinity) / 50))
  const byHost = <T>(valueOf: (host: string) => T): Record<string, T> => {
    const hosts = hostsOf(simulation).filter(() => dice.chance(0.9))
    return Object.fromEntries(hosts.map((host) => [host, valueOf(host)]))
  }
  return {
    ...simulation,
    roles: byHost((host) => [`worker ${padding}`, `${host} ${padding}`]),
    zones: { ...byHost(() => `z${dice.between(1, 3)} ${padding}`), ...zones },
  }
}
