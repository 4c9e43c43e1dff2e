import { anyValue, isCodec, type ValueCodec, valueCodecOf } from '../api/schema.js'
import { ConfigError, type Schema } from '../index.js'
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
} from '../lib/arguments.js'
import type { Awaitable } from '../lib/awaited.js'
import { reasonOf, show } from '../lib/show.js'
import { toJsonString } from './runtime/json-string.js'
import { aStore, type Store } from '../storage/store.js'
import { isReplicatedMemory, replicatedMemory } from './replicated-memory.js'
import type { Commands, BaseEntitiesOptions, EntityEvent, EventContext } from './types.js'
import { type RetryPolicy, retryPolicyOf } from '../lib/retry.js'

export type AnyOptions = BaseEntitiesOptions<unknown>

type Timer = (state: unknown) => unknown
type Handler = (event: EntityEvent, context: EventContext) => Awaitable<unknown>

/** The options with their defaults. {@link BaseEntitiesOptions} explains them. */
export interface EntitySettings {
  readonly initialJson: string
  readonly commands: ReadonlyMap<string, { readonly run: Commands<unknown>[string]; readonly codec: ValueCodec }>
  readonly timers: ReadonlyMap<string, Timer>
  readonly handlers: ReadonlyMap<string, Handler>
  readonly handlerConcurrency: number
  readonly handlerTimeoutMs: number
  readonly retry: RetryPolicy
  readonly migrate: AnyOptions['migrate']
  /** `undefined` selects the replicated backend. */
  readonly store: Store | undefined
  readonly role: string | undefined
  readonly idleMs: number
  readonly timeoutMs: number
  readonly quorumTimeoutMs: number
  readonly waitForBackup: boolean
  readonly showStates: boolean
  readonly tracing: AnyOptions['tracing']
  /** Whether the entities prefer availability to consistency: see `createLossyEntities`. */
  readonly prefersAvailability: boolean
  /** The hooks of lossy entities. The states are JSON. */
  readonly mergeStates?: ((winner: string, loser: string) => string) | undefined
  readonly onNoQuorum?: (() => void) | undefined
}

/** The replicated backend keeps its deduplication records for twice this maximum. */
export const aTimeout = numberIn(1, 300_000)

const aSchema = where('an io-ts codec or a Standard Schema validator', isCodec)

const aBackend = where(
  'a store such as postgresStore(pool), or replicatedMemory()',
  (value) => isReplicatedMemory(value) || aStore.is(value),
)

/** Throws a `ConfigError` that names the invalid option. */
export const settingsOf = (options: AnyOptions): EntitySettings => {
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
  checkValue('option "store"', options.store, aBackend)
  checkValue('option "commands"', options.commands, anObject)
  const functions = tableOf<Commands<unknown>[string]>('commands', options.commands, aFunction)
  const schemas = tableOf<Schema[string]>('schema', options.schema, aSchema)
  const timers = tableOf<Timer>('timers', options.timers, aFunction)
  checkNames('schema', schemas, functions)
  checkNames('timers', timers, functions)
  const codecOf = (schema: Schema[string] | undefined) => (schema === undefined ? anyValue : valueCodecOf(schema))
  const store = isReplicatedMemory(options.store) ? undefined : options.store
  const { quorumTimeoutMs, waitForBackup } = isReplicatedMemory(options.store) ? options.store : replicatedMemory()
  return {
    initialJson: initialJsonOf(options.initial),
    commands: new Map([...functions].map(([name, run]) => [name, { run, codec: codecOf(schemas.get(name)) }])),
    timers,
    handlers: tableOf<Handler>('onEvent', options.onEvent, aFunction),
    handlerConcurrency: options.handlerConcurrency ?? 32,
    handlerTimeoutMs: options.handlerTimeoutMs ?? 20_000,
    retry: retryPolicyOf(options.retry),
    migrate: options.migrate,
    store,
    role: options.role,
    idleMs: options.idleMs ?? (store === undefined ? Infinity : 300_000),
    timeoutMs: options.timeoutMs ?? 30_000,
    quorumTimeoutMs,
    waitForBackup,
    showStates: options.showStates ?? false,
    tracing: options.tracing,
    prefersAvailability: false,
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
