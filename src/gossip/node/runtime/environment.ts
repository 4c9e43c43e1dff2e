import type { SchedulerLike } from 'rxjs'
import type { Input } from '../../core/wiring/inputs.js'
import type { Clock } from '../../../lib/pure/clock.js'
import type { Random } from '../../../lib/pure/random.js'
import type { Address } from '../../../lib/pure/address.js'
import type { PeerName } from '../../core/state/messages/message.js'
import type { Effect } from '../../core/state/journal.js'
import {
  aFunction,
  anObject,
  checkValue,
  copyOptions,
  hasMethod,
  optionFaultOf,
  type Overrides,
  type Rule,
  where,
  withoutUndefined,
} from '../../../lib/arguments.js'
import { synchronous } from '../../../lib/awaited.js'
import { ConfigError } from '../../../lib/errors.js'
import { uniqueRandom } from '../../../lib/random.js'
import { processScheduler } from '../../../lib/schedulers.js'
import { nssocketTransport } from '../../network/transport/tcp/transport.js'
import type { Transport } from '../../network/transport/transport.js'
import { optionPaths, usageOf } from '../options/parse.js'
import { systemClock } from './system-clock.js'

/** The node passed to `environment.watch`. */
export interface WatchedNode {
  /** The node's name in the cluster. */
  readonly name: PeerName
  /** The address that peers use to reach the node. */
  readonly address: Address
}

/** A node's external dependencies. You can replace any of them in tests. */
export interface GossipEnvironment {
  /** Sends and receives messages. Each node needs its own. Default `nssocketTransport()`. */
  readonly transport: Transport
  /** Runs all of the node's timers. Default: real time, with timer coalescing. */
  readonly scheduler: SchedulerLike
  /** Reads the monotonic and wall clocks. Default `performance.now()` and `Date.now()`. */
  readonly clock: Clock
  /** Returns a random number in [0, 1). Default: a separately seeded generator for each node. */
  readonly random: Random
  /** Called after each step, before its effects are applied. Useful for simulations and debugging. @experimental */
  readonly watch: (node: WatchedNode, input: Input, effects: readonly Effect[]) => void
}

/** Fills in the environment's defaults. Throws a `ConfigError` if an override is unknown or invalid. */
export const completeEnvironment = (overrides: Overrides<GossipEnvironment>): GossipEnvironment => {
  checkValue('an environment', overrides, anObject)
  const given = copyOptions(overrides, rules)
  const subjectOf = (part: string): string => `"${part}" in the environment`
  const fault = optionFaultOf(withoutUndefined(given), rules, { unknown: explainUnknown, subjectOf })
  if (fault !== undefined) throw new ConfigError(fault)
  return {
    transport: given.transport ?? nssocketTransport(),
    scheduler: given.scheduler ?? processScheduler,
    clock: checkingResults('"clock"', given.clock) ?? systemClock(),
    random: checkingResults('"random"', given.random) ?? uniqueRandom(),
    watch: given.watch ?? (() => undefined),
  }
}

/** Checks each result, because an extra call up front would change a seeded sequence. */
const checkingResults = <T>(subject: string, read: (() => T) | undefined): (() => T) | undefined =>
  read && (() => synchronous(subject, read()))

const withMethods = (...methods: string[]): Rule =>
  where(`an object with the methods ${methods.join(', ')}`, (part) => methods.every((name) => hasMethod(part, name)))

const rules: Record<keyof GossipEnvironment, Rule> = {
  transport: withMethods('listen', 'send', 'close'),
  scheduler: withMethods('schedule', 'now'),
  clock: aFunction,
  random: aFunction,
  watch: aFunction,
}

const isPart = (name: string): name is keyof GossipEnvironment => Object.hasOwn(rules, name)

export const misplacedPart = (options: unknown): string | undefined => {
  const given = Object.entries(Object(options) as object).filter(([, value]) => value !== undefined)
  const part = given.map(([option]) => option).find(isPart)
  if (part === undefined) return undefined
  return `"${part}" belongs in the environment, not in the options: createGossip(options, { ${part} })`
}

/**
 * Returns the error message for an unknown override. This catches `createGossip(options, transport)`, which would
 * otherwise silently use the default transport.
 */
const explainUnknown = (part: string): string => {
  const path = optionPaths.get(part)
  return path === undefined
    ? `the environment has no "${part}" property (it has ${Object.keys(rules).join(', ')})`
    : `"${part}" belongs in the options, not in the environment: createGossip(${usageOf(path)}, environment)`
}
