import { isLeft } from 'fp-ts/lib/Either.js'
import type { SchedulerLike } from 'rxjs'
import { refuseTooSmallMessages } from '../api/checks.js'
import { identityOf } from '../api/local-address.js'
import type { AllOptions, SeedList } from '../api/options/options.js'
import { parseOptions } from '../api/options/parse.js'
import { isDialable } from '../core/lib/address.js'
import type { NodeTime } from '../core/lib/clock.js'
import type { Random } from '../core/lib/random.js'
import { initialState, type NodeState } from '../core/state/node-state.js'
import { ConfigError } from '../lib/errors.js'
import { systemRandom } from '../lib/random.js'
import { show } from '../lib/show.js'
import { jsonSizes } from '../network/wire/messages.js'

const supported = ['cluster', 'name', 'host', 'port', 'seeds', 'pauseToleranceMs', 'limits', 'tuning']

/** The options of `createGossip` that concern the protocol. A state binds nothing: its address is `host` and `port`. */
export interface NodeStateOptions extends Pick<
  AllOptions,
  'cluster' | 'name' | 'host' | 'pauseToleranceMs' | 'limits' | 'tuning'
> {
  /** The port in this node's address, from 1 to 65535. */
  readonly port: number
  /** The addresses through which this node joins. */
  readonly seeds?: SeedList | undefined
}

/** The state of a node that has just started, whose clocks all read the scheduler's time. Throws a `ConfigError` for an invalid option. */
export function createNodeState(
  options: NodeStateOptions,
  scheduler: SchedulerLike,
  random: Random = systemRandom,
): NodeState {
  const parsed = parseOptions(options)
  if (isLeft(parsed)) throw new ConfigError(parsed.left)
  const config = parsed.right
  const address = { host: config.host, port: options.port }
  const [option] =
    Object.entries(options).find(([name, value]) => !supported.includes(name) && value !== undefined) ?? []
  if (option !== undefined) throw new ConfigError(`a state has no option "${option}": use createGossip for it`)
  if (config.seedSource !== undefined) throw new ConfigError('option "seeds" of a state must be a fixed list')
  if (!isDialable(address)) {
    throw new ConfigError(`option "port" of a state must be a number from 1 to 65535, not ${show(address.port)}`)
  }
  refuseTooSmallMessages(config, address)
  const now = timeOf(scheduler)
  const identity = identityOf(config, { advertised: address, bound: address }, random, now)
  return initialState({ settings: config.settings, sizes: jsonSizes, random, now }, identity)
}

const timeOf = (scheduler: SchedulerLike): NodeTime => ({
  get monotonicMs() {
    return scheduler.now()
  },
  get awakeMs() {
    return scheduler.now()
  },
  get wallMs() {
    return scheduler.now()
  },
})
