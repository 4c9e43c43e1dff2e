import { isLeft } from 'fp-ts/lib/Either.js'
import type { SchedulerLike } from 'rxjs'
import { identityOf } from '../api/driver.js'
import type { AllOptions, SeedList } from '../api/options/options.js'
import { parseOptions } from '../api/options/parse.js'
import type { NodeTime } from '../core/lib/clock.js'
import type { Random } from '../core/lib/random.js'
import { initialState, type NodeState } from '../core/state/node-state.js'
import { ConfigError } from '../lib/errors.js'
import { systemRandom } from '../lib/random.js'
import { jsonSizes } from '../network/wire/sizes.js'

/** The options of `createGossip` that concern the protocol. A state binds nothing: its address is `host` and `port`. */
export interface NodeStateOptions extends Pick<
  AllOptions,
  'cluster' | 'name' | 'host' | 'pauseToleranceMs' | 'limits' | 'tuning'
> {
  /** The port in this node's address. */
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
