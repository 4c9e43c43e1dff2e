import { anyValue, isCodec, type ValueCodec, valueCodecOf } from '../api/schema.js'
import { ConfigError } from '../index.js'
import { aFlag, aFunction, anything, aText, checkOptions, checkValue, numberIn, where } from '../lib/arguments.js'
import { reasonOf } from '../lib/show.js'
import { textOf } from './protocol/json-text.js'
import type { EntitiesOptions } from './types.js'

export type AnyOptions = EntitiesOptions<unknown, unknown, unknown>

/** The options with their defaults. {@link EntitiesOptions} explains them. */
export interface Settings {
  readonly initialText: string
  readonly reduce: AnyOptions['reduce']
  readonly codec: ValueCodec
  readonly role: string | undefined
  readonly idleMs: number
  readonly timeoutMs: number
  readonly patienceMs: number
  readonly waitForBackup: boolean
  /** Whether the entities prefer a loss to a wait: see `createLossyEntities`. */
  readonly isLossy: boolean
}

/** Throws a `ConfigError` that names the invalid option. */
export const settingsOf = (options: AnyOptions): Settings => {
  checkOptions('createEntities', options, {
    initial: anything,
    reduce: anything,
    schema: where('an io-ts codec or a Standard Schema validator', isCodec),
    role: aText,
    idleMs: numberIn(1),
    timeoutMs: numberIn(1, 300_000),
    patienceMs: numberIn(1),
    waitForBackup: aFlag,
  })
  const { initial, reduce, schema, role } = options
  const { idleMs = Infinity, timeoutMs = 30_000, patienceMs = 60_000, waitForBackup = true } = options
  checkValue('option "reduce"', reduce, aFunction)
  const codec = schema === undefined ? anyValue : valueCodecOf(schema)
  const initialText = initialTextOf(initial)
  return { initialText, reduce, codec, role, idleMs, timeoutMs, patienceMs, waitForBackup, isLossy: false }
}

const initialTextOf = (initial: unknown): string => {
  try {
    return textOf(initial)
  } catch (cause) {
    throw new ConfigError(`option "initial" is invalid: ${reasonOf(cause)}`, { cause })
  }
}
