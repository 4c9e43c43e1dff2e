import { isLeft } from 'fp-ts/lib/Either.js'
import { refuseTooSmallMessages } from '../api/checks.js'
import type { AllOptions, SeedList } from '../api/options/options.js'
import { parseOptions } from '../api/options/parse.js'
import { createNode } from '../api/driver.js'
import { isDialable } from '../core/lib/address.js'
import type { Clock } from '../core/lib/clock.js'
import type { Random } from '../core/lib/random.js'
import type { StateMachine } from '../core/step.js'
import { ConfigError } from '../lib/errors.js'
import { systemRandom } from '../lib/random.js'
import { show } from '../lib/show.js'

/** The layers around the state machine implement these options. Ignoring them would leave messages unprotected or unchecked. */
const unsupported = ['advertise', 'schema', 'encryptionKeys', 'admit'] as const

/** The options of `createGossip` that concern the protocol. A state machine binds nothing: peers send to `host` and `port`. */
export interface StateMachineOptions extends Omit<AllOptions, (typeof unsupported)[number]> {
  /** The port in this node's address, from 1 to 65535. */
  readonly port: number
  /** The addresses through which this node joins. A `seeds` input replaces them. */
  readonly seeds?: SeedList | undefined
}

/**
 * Creates the state machine of one node, without sockets and timers. Pass it to `protocol`, or call `step` yourself.
 *
 * The machine trusts its inputs. Unlike `gossip.set`, a command is not checked against `limits`.
 *
 * @param clock Gives the start time. The steps must use the same clock.
 * @param random Seeded random numbers make a run repeatable.
 * @throws `ConfigError`, which names the option and its valid values.
 * @example
 * const clock = () => ({ monotonicMs: performance.now(), wallMs: Date.now() })
 * const machine = createStateMachine({ cluster: 'orders', host: 'ada', port: 9000, seeds: 'bob:9000' }, clock)
 * machine.step({ kind: 'round' }, clock()) // the effects include a digest for bob
 */
export function createStateMachine(
  options: StateMachineOptions,
  clock: Clock,
  random: Random = systemRandom,
): StateMachine {
  const parsed = parseOptions(options)
  if (isLeft(parsed)) throw new ConfigError(parsed.left)
  const config = parsed.right
  const option = unsupported.find((name) => (options as AllOptions)[name] !== undefined)
  if (option !== undefined) throw new ConfigError(`a state machine has no option "${option}": use createGossip for it`)
  if (config.seedSource !== undefined) {
    throw new ConfigError('option "seeds" of a state machine must be a fixed list: use "seeds" inputs to change it')
  }
  const address = { host: config.host, port: options.port }
  if (typeof address.port !== 'number' || !isDialable(address)) {
    throw new ConfigError(
      `option "port" of a state machine must be a number from 1 to 65535, not ${show(address.port)}`,
    )
  }
  refuseTooSmallMessages(config, address)
  return createNode(config, { advertised: address, bound: address }, random, clock())
}
