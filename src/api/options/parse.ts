import { type Either, isLeft, left, right } from 'fp-ts/lib/Either.js'
import type * as t from 'io-ts'
import { isObservable } from 'rxjs'
import { didYouMean } from '../../lib/options.js'
import { show } from '../../lib/show.js'
import { type Completed, type Config, configOf } from './config.js'
import { isOption, optionCodecs } from './option-codecs.js'
import { defaults } from './defaults.js'
import type { AllOptions } from './options.js'
import { addressFault } from './addresses.js'
import { readKeys } from '../../network/security/keyring.js'
import { isStandardSchema, type Schema } from './schema.js'

/** Checks the options. A `Left` says which option is wrong, what it may be, and what was given. */
export const parseOptions = <S extends Schema>(options: AllOptions<S>): Either<string, Config> => {
  if (typeof options !== 'object' || (options as unknown) === null)
    return left(`options must be an object, not ${show(options)}`)
  const given = Object.entries(options as object).filter(([, value]) => value !== undefined)
  for (const [option, value] of given) {
    if (!isOption(option)) return left(`there is no option "${option}"${didYouMean(option, Object.keys(optionCodecs))}`)
    const codec: t.Mixed = optionCodecs[option as keyof typeof optionCodecs]
    if (isLeft(codec.decode(value))) return left(`option "${option}" must be ${codec.name}, not ${show(value)}`)
  }
  const all = withDefaults(Object.fromEntries(given)) as Completed & AllOptions<S>
  if ((all.cluster as unknown) === undefined) return left('option "cluster" is missing: the name that all nodes share')
  const fault = addressFault(all) ?? keysFault(all.keys) ?? schemaFault(all.schema) ?? contradiction(all)
  return fault === undefined ? right(configOf(all)) : left(fault)
}

/** By default, a silence counts as an outage only after this many rounds or heartbeats. */
const minOutageIntervals = 20

const withDefaults = (given: Partial<AllOptions>): Partial<Completed> => {
  const all = { ...defaults, ...given } as Completed
  const slowestMs = Math.max(all.roundIntervalMs, all.heartbeatIntervalMs)
  return {
    ...all,
    maxIntervalMs: given.maxIntervalMs ?? Math.max(defaults.maxIntervalMs, minOutageIntervals * slowestMs),
  }
}

const contradiction = (all: Completed): string | undefined => {
  if (all.probePhi >= all.suspectPhi) {
    return `option "probePhi" (${all.probePhi}) must be below "suspectPhi" (${all.suspectPhi})`
  }
  if (all.roundJitterMs >= all.roundIntervalMs) {
    return `option "roundJitterMs" (${all.roundJitterMs}) must be below "roundIntervalMs" (${all.roundIntervalMs})`
  }
  if (all.maxEntryBytes > all.maxMessageBytes / 4) {
    const most = Math.floor(all.maxMessageBytes / 4)
    return `option "maxEntryBytes" (${all.maxEntryBytes}) must be at most a quarter of "maxMessageBytes": ${most}`
  }
  return undefined
}

const isCodec = (input: unknown): boolean =>
  isStandardSchema(input) ||
  (typeof input === 'object' &&
    input !== null &&
    ['is', 'encode', 'decode'].every((method) => typeof (input as Record<string, unknown>)[method] === 'function'))

const schemaFault = (schema: Schema = {}): string | undefined => {
  const bad = Object.entries(schema).find(([, codec]) => !isCodec(codec))
  if (bad === undefined) return undefined
  const [key, codec] = bad
  return `option "schema": the codec of ${show(key)} must be an io-ts codec like t.number, or a Standard Schema validator (Zod, Valibot, ...), not ${show(codec)}`
}

const keysFault = (keys: unknown): string | undefined => {
  if (keys === undefined || isObservable(keys)) return undefined
  const read = readKeys(keys)
  return isLeft(read) ? `option "keys" ${read.left}` : undefined
}
