import { anyValue, isCodec, valueCodecOf } from '../api/schema.js'
import { ConfigError, type Diagnostic, type Namespace } from '../index.js'
import { aFlag, aFunction, anything, aText, checkOptions, checkValue, numberIn, where } from '../lib/arguments.js'
import { reasonOf } from '../lib/show.js'
import type { TypedMessages } from '../messages/index.js'
import type { Bundles } from './bundles.js'
import type { Placement } from './placement.js'
import { textOf, type Topics } from './protocol.js'
import type { EntitiesOptions } from './types.js'

export type AnyOptions = EntitiesOptions<unknown, unknown, unknown>

export interface EntitiesContext
  extends Readonly<ReturnType<typeof readOptions>>, Pick<Namespace, 'clock' | 'scheduler'> {
  readonly messages: TypedMessages<Topics>
  readonly bundles: Bundles
  readonly placement: Placement
  /** Reports a problem. All shards have the same ones, so each kind appears at most once a minute. */
  readonly report: (kind: Diagnostic['kind'] & `entities-${string}`, detail: string) => void
}

/** Fills in the defaults. Throws a `ConfigError` that names the option. */
export const readOptions = (options: AnyOptions) => {
  checkOptions('createEntities', options, {
    initial: anything,
    reduce: anything,
    schema: where('an io-ts codec or a Standard Schema validator', isCodec),
    role: aText,
    load: aFunction,
    save: aFunction,
    idleMs: numberIn(1),
    timeoutMs: numberIn(1, 300_000),
    patienceMs: numberIn(1),
    waitForBackup: aFlag,
  })
  const { initial, reduce, schema, load, save, timeoutMs = 30_000, patienceMs = 60_000, waitForBackup = true } = options
  const { idleMs = save === undefined ? Infinity : 300_000 } = options
  checkValue('option "reduce"', reduce, aFunction)
  if (save !== undefined) checkValue('with "save", option "load"', load, aFunction)
  const codec = schema === undefined ? anyValue : valueCodecOf(schema)
  try {
    return { initialText: textOf(initial), reduce, codec, idleMs, load, save, timeoutMs, patienceMs, waitForBackup }
  } catch (cause) {
    throw new ConfigError(`option "initial" is invalid: ${reasonOf(cause)}`, { cause })
  }
}
