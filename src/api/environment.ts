import type { SchedulerLike } from 'rxjs'
import type { Clock } from '../core/lib/clock.js'
import type { GossipNode } from '../core/node.js'
import type { Random } from '../core/lib/random.js'
import type { Effect, Input } from '../core/step.js'
import { ConfigError } from '../lib/errors.js'
import type { Overrides } from '../lib/overrides.js'
import { systemRandom } from '../lib/random.js'
import { nssocketTransport } from '../transport/tcp/index.js'
import type { Transport } from '../transport/port.js'
import { processScheduler } from './process-scheduler.js'
import { isOption } from '../options/option-codecs.js'
import { show } from '../lib/show.js'

/** What a node takes from the world; each part can be replaced, by a virtual one in tests. */
export interface GossipEnvironment {
  /** How messages travel: one for each node. Default `nssocketTransport()`. */
  readonly transport: Transport
  /** Carries every timer of the node. Default: one in which the nodes of a process wake together. */
  readonly scheduler: SchedulerLike
  /** Reads the monotonic and the wall clock. Default `performance.now()` and `Date.now()`. */
  readonly clock: Clock
  /** Chance, in [0, 1). Default `Math.random`. */
  readonly random: Random
  /** Sees every step of the state machine, after it was taken and before anybody is told: for simulations and debugging. */
  readonly watch: (node: GossipNode, input: Input, effects: readonly Effect[]) => void
}

const unseen = (): void => undefined
const systemClock: Clock = () => ({ monotonicMs: performance.now(), wallMs: Date.now() })

/** The world as it is, with the given parts replaced. Throws a `ConfigError` where there is no such part, or it is none. */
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

/** None where the part is a plain function. */
const methodsOf: { readonly [K in keyof GossipEnvironment]: readonly (keyof GossipEnvironment[K] & string)[] } = {
  transport: ['listen', 'send', 'close'],
  scheduler: ['schedule', 'now'],
  clock: [],
  random: [],
  watch: [],
}

/** What is to be said of options, or what was given in their place, with a part of the environment among them. */
export const misplacedPart = (options: unknown): string | undefined => {
  const given = Object.entries(Object(options) as object).filter(([, value]) => value !== undefined)
  const part = given.map(([option]) => option).find((option) => Object.hasOwn(methodsOf, option))
  if (part === undefined) return undefined
  return `"${part}" is no option but a part of the environment: createGossip(options, { ${part} })`
}

/** What is wrong with the parts of an environment that are given. */
const environmentFault = (given: unknown): string | undefined => {
  if (typeof given !== 'object' || given === null) return `an environment must be an object, not ${show(given)}`
  for (const [part, replacement] of Object.entries(given)) {
    if (replacement === undefined) continue
    // a transport in place of an environment that has one, for instance: without a word another would be used
    if (!Object.hasOwn(methodsOf, part)) {
      if (isOption(part))
        return `"${part}" is no part of the environment but an option: createGossip({ ${part} }, environment)`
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
  return given !== null && methods.every(has) ? undefined : `one with the methods ${methods.join(', ')}`
}
