import { type Either, isLeft, left, right } from 'fp-ts/lib/Either.js'
import type * as t from 'io-ts'
import { isObservable } from 'rxjs'
import { nearest } from '../../lib/options.js'
import { show } from '../../lib/show.js'
import { type Config, configOf, type FlatOptions } from './config.js'
import { groupCodecs, optionCodecs, optionPaths, usageOf } from './option-codecs.js'
import { derivedSettings, fixedSettings } from './defaults.js'
import type { AllOptions } from './options.js'
import { addressFault } from './addresses.js'
import { readKeys } from '../../network/security/keyring.js'
import { isCodec, type Schema } from './schema.js'

/**
 * Checks the options and adds the defaults. A `Left` names the wrong option, its valid values, and the given value.
 *
 * @param overrides For tests of the protocol. They win over the options, and their ranges are not checked.
 */
export const parseOptions = (options: AllOptions, overrides: FlatOptions = {}): Either<string, Config> => {
  if (typeof options !== 'object' || (options as unknown) === null)
    return left(`options must be an object, not ${show(options)}`)
  const fault =
    groupFault(options, optionCodecs, '') ??
    groupFault(options.limits ?? {}, groupCodecs.limits, 'limits.') ??
    groupFault(options.tuning ?? {}, groupCodecs.tuning, 'tuning.') ??
    clusterFault(options) ??
    addressFault(options) ??
    keysFault(options.encryptionKeys) ??
    schemaFault(options.schema)
  return fault === undefined ? checkEntrySize(configOf(options, overrides)) : left(fault)
}

/** Lets `given` override `base`, option by option, also within `limits` and `tuning`. */
export const mergeOptions = <T extends Partial<AllOptions>>(base: T, given: Partial<AllOptions> = {}): T => ({
  ...base,
  ...given,
  limits: { ...base.limits, ...given.limits },
  tuning: { ...base.tuning, ...given.tuning },
})

const groupFault = (group: object, codecs: Readonly<Record<string, t.Mixed>>, prefix: string): string | undefined => {
  for (const [name, value] of Object.entries(group)) {
    if (value === undefined) continue
    const codec = Object.hasOwn(codecs, name) ? codecs[name] : undefined
    if (codec === undefined) return `there is no option "${prefix}${name}"${adviceFor(name)}`
    if (!codec.is(value)) return `option "${prefix}${name}" must be ${codec.name}, not ${show(value)}`
  }
  return undefined
}

/** Names that users know from papers and other libraries, with the option that serves the purpose. */
const synonyms: ReadonlyMap<string, string> = new Map([
  ['keys', 'encryptionKeys'],
  ['address', 'host'],
  ['phiThreshold', 'suspectPhi'],
  ['phiAcceptablePauseMs', 'pauseToleranceMs'],
])

/** The end of the error message for an unknown option. */
const adviceFor = (name: string): string => {
  if (name === 'tls')
    return '; it belongs to the transport: createGossip(options, { transport: nssocketTransport({ tls }) })'
  const path = optionPaths.get(synonyms.get(name) ?? name)
  if (path !== undefined) return `; use "${path}": createGossip(${usageOf(path)})`
  if (Object.hasOwn({ ...fixedSettings, ...derivedSettings({}) }, name)) return '; the node chooses this setting itself'
  const similar = optionPaths.get(nearest(name, [...optionPaths.keys()]) ?? '')
  return similar === undefined ? '' : `; did you mean "${similar}"?`
}

const clusterFault = ({ cluster }: Partial<AllOptions>): string | undefined =>
  cluster === undefined ? 'option "cluster" is missing: the name that all nodes share' : undefined

const checkEntrySize = (config: Config): Either<string, Config> => {
  const maxBytes = Math.floor(config.maxMessageBytes / 4)
  if (config.maxEntryBytes <= maxBytes) return right(config)
  return left(
    `option "limits.maxEntryBytes" (${config.maxEntryBytes}) must be at most a quarter of "limits.maxMessageBytes": ${maxBytes}`,
  )
}

const schemaFault = (schema: Schema = {}): string | undefined => {
  const bad = Object.entries(schema).find(([, codec]) => !isCodec(codec))
  if (bad === undefined) return undefined
  const [key, codec] = bad
  return `option "schema": the codec of ${show(key)} must be an io-ts codec like t.number, or a Standard Schema validator (Zod, Valibot, ...), not ${show(codec)}`
}

const keysFault = (keys: unknown): string | undefined => {
  if (keys === undefined || isObservable(keys)) return undefined
  const read = readKeys(keys)
  return isLeft(read) ? `option "encryptionKeys" ${read.left}` : undefined
}
