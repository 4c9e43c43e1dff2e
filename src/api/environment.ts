import type { SchedulerLike } from 'rxjs'
import type { Clock } from '../core/lib/clock.js'
import type { Random } from '../core/lib/random.js'
import type { Effect } from '../core/state/journal.js'
import type { Input } from '../core/inputs.js'
import type { WatchedNode } from '../core/node.js'
import { ConfigError } from '../lib/errors.js'
import type { Overrides } from '../lib/options.js'
import { systemRandom } from '../lib/random.js'
import { nssocketTransport } from '../network/transport/tcp/transport.js'
import type { Transport } from '../network/transport/transport.js'
import { processScheduler } from '../lib/process-scheduler.js'
import { optionPaths, usageOf } from './options/option-codecs.js'
import { show } from '../lib/show.js'

/** The external dependencies of a node. Tests can replace each of them. */
export interface GossipEnvironment {
  /** Sends and receives messages. Each node needs its own. Default `nssocketTransport()`. */
  readonly transport: Transport
  /** Runs all timers of the node. Default: real time, with timer coalescing. */
  readonly scheduler: SchedulerLike
  /** Reads the monotonic and the wall clock. Default `performance.now()` and `Date.now()`. */
  readonly clock: Clock
  /** Returns a random number in [0, 1). Default `Math.random`. */
  readonly random: Random
  /** Is called after each step of the node, before its effects are carried out. For simulations and debugging. */
  readonly watch: (node: WatchedNode, input: Input, effects: readonly Effect[]) => void
}

const unseen = (): void => undefined
const systemClock: Clock = () => ({ monotonicMs: performance.now(), wallMs: Date.now() })

/** Adds the default for each missing part. Throws a `ConfigError` if a part is unknown or invalid. */
export const completeEnvironment = (given: Overrides<GossipEnvironment>): GossipEnvironment => {
  const fault = environmentFault(given)
  if (fault !== undefined) throw new ConfigError(fault)
  return {
    transport: given.transport ?? nssocketTransport(),
    scheduler: given.scheduler ?? processScheduler,
    clock: given.clock ?? systemClock,
    random: given.random ?? systemRandom,
    watch: given.watch ?? unseen,
  }
}

/** The methods that each part must have. An empty list means that the part is a function. */
const methodsOf: { readonly [K in keyof GossipEnvironment]: readonly (keyof GossipEnvironment[K] & string)[] } = {
  transport: ['listen', 'send', 'close'],
  scheduler: ['schedule', 'now'],
  clock: [],
  random: [],
  watch: [],
}

/** The error message for options that contain a part of the environment. */
export const misplacedPart = (options: unknown): string | undefined => {
  const given = Object.entries(Object(options) as object).filter(([, value]) => value !== undefined)
  const part = given.map(([option]) => option).find((option) => Object.hasOwn(methodsOf, option))
  if (part === undefined) return undefined
  return `"${part}" belongs in the environment, not in the options: createGossip(options, { ${part} })`
}

/** The error message for an invalid environment. */
const environmentFault = (given: unknown): string | undefined => {
  if (typeof given !== 'object' || given === null) return `an environment must be an object, not ${show(given)}`
  for (const [part, replacement] of Object.entries(given)) {
    if (replacement === undefined) continue
    // catches `createGossip(options, transport)`, which would silently use the default transport
    if (!Object.hasOwn(methodsOf, part)) {
      const path = optionPaths.get(part)
      if (path !== undefined)
        return `"${part}" belongs in the options, not in the environment: createGossip(${usageOf(path)}, environment)`
      return `there is no part "${part}" of the environment (it has ${Object.keys(methodsOf).join(', ')})`
    }
    const wanted = wantedInstead(replacement, methodsOf[part as keyof GossipEnvironment])
    if (wanted !== undefined) return `the part "${part}" of the environment must be ${wanted}, not ${show(replacement)}`
  }
  return undefined
}

const wantedInstead = (given: unknown, methods: readonly string[]): string | undefined => {
  if (methods.length === 0) return typeof given === 'function' ? undefined : 'a function'
  const has = (method: string): boolean => typeof (given as Record<string, unknown>)[method] === 'function'
  return given !== null && methods.every(has) ? undefined : `an object with the methods ${methods.join(', ')}`
}
