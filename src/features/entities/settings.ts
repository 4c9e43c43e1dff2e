import { anyValue, isCodec, valueCodecOf } from '../../gossip/for-features.js'
import { ConfigError, type Schema } from '../../gossip/index.js'
import {
  aFlag,
  aFunction,
  anObject,
  anything,
  aString,
  checkOptions,
  checkValue,
  hasMethod,
  maxTimerMs,
  numberIn,
  type Rule,
  where,
  wholeNumberIn,
} from '../../lib/arguments.js'
import type { Awaitable } from '../common/awaited.js'
import { reasonOf, show } from '../../lib/show.js'
import { toJsonString } from './runtime/json-string.js'
import { aStore } from '../storage/for-features.js'
import type { Commands, BaseEntitiesOptions, EntityEvent, EventContext } from './types.js'
import { retryPolicyOf } from '../common/retry.js'

export type AnyOptions = BaseEntitiesOptions<unknown>

type Timer = (state: unknown) => unknown
type Handler = (event: EntityEvent, context: EventContext) => Awaitable<unknown>

/** The options with their defaults. {@link BaseEntitiesOptions} explains them. */
export type EntitySettings = Readonly<ReturnType<typeof settingsOf>>

export const aTimeout = numberIn(1, 300_000)

const aSchema = where('an io-ts codec or a Standard Schema validator', isCodec)

/** Throws a `ConfigError` that names the invalid option. */
export const settingsOf = (options: AnyOptions) => {
  checkOptions('createEntities', options, {
    initial: anything,
    commands: anything,
    timers: anObject,
    onEvent: anObject,
    handlerConcurrency: wholeNumberIn(1),
    handlerTimeoutMs: numberIn(1, maxTimerMs),
    retry: anObject,
    migrate: aFunction,
    schema: anObject,
    store: anything,
    role: aString,
    idleMs: numberIn(1),
    timeoutMs: aTimeout,
    showStates: aFlag,
    tracing: where('the result of entityTracing()', (value) => hasMethod(value, 'handler$')),
    delaysReady: aFlag,
  })
  checkValue('option "store"', options.store, aStore)
  checkValue('option "commands"', options.commands, anObject)
  const functions = tableOf<Commands<unknown>[string]>('commands', options.commands, aFunction)
  const schemas = tableOf<Schema[string]>('schema', options.schema, aSchema)
  const timers = tableOf<Timer>('timers', options.timers, aFunction)
  checkNames('schema', schemas, functions)
  checkNames('timers', timers, functions)
  const codecOf = (schema: Schema[string] | undefined) => (schema === undefined ? anyValue : valueCodecOf(schema))
  return {
    initialJson: initialJsonOf(options.initial),
    commands: new Map([...functions].map(([name, run]) => [name, { run, codec: codecOf(schemas.get(name)) }])),
    timers,
    handlers: tableOf<Handler>('onEvent', options.onEvent, aFunction),
    handlerConcurrency: options.handlerConcurrency ?? 32,
    handlerTimeoutMs: options.handlerTimeoutMs ?? 20_000,
    retry: retryPolicyOf(options.retry),
    migrate: options.migrate,
    store: options.store,
    role: options.role,
    idleMs: options.idleMs ?? 300_000,
    timeoutMs: options.timeoutMs ?? 30_000,
    showStates: options.showStates ?? false,
    tracing: options.tracing,
  }
}

/** Unlike an object, a map has no inherited entries such as `toString`. */
const tableOf = <T>(option: string, entries: object | undefined, rule: Rule): ReadonlyMap<string, T> => {
  const table = new Map(Object.entries(entries ?? {}) as [string, T][])
  for (const [name, entry] of table) checkValue(`option "${option}.${name}"`, entry, rule)
  return table
}

const checkNames = (option: string, table: ReadonlyMap<string, unknown>, commands: ReadonlyMap<string, unknown>) => {
  const unknown = [...table.keys()].find((name) => !commands.has(name))
  if (unknown !== undefined) throw new ConfigError(`option "${option}" names ${show(unknown)}, which is no command`)
}

const initialJsonOf = (initial: unknown): string => {
  try {
    return toJsonString(initial)
  } catch (cause) {
    throw new ConfigError(`option "initial" is invalid: ${reasonOf(cause)}`, { cause })
  }
}
