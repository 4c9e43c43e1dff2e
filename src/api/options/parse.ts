import * as E from 'fp-ts/lib/Either.js'
import { pipe } from 'fp-ts/lib/function.js'
import type * as t from 'io-ts'
import { isObservable } from 'rxjs'
import { nearest } from '../../lib/options.js'
import { show } from '../../lib/show.js'
import { type Config, configOf, type FlatOptions } from './config.js'
import { groupCodecs, optionCodecs, optionPaths, usageOf } from './option-codecs.js'
import { derivedSettings, fixedSettings } from './defaults.js'
import type { AllOptions } from './options.js'
import { parseAddresses } from './addresses.js'
import { readKeys } from '../../network/security/keyring.js'
import { isCodec, type Schema } from './schema.js'

/**
 * Checks the options and adds the defaults. A `Left` names the wrong option, its valid values, and the given value.
 *
 * @param overrides For tests of the protocol. They win over the options, and their ranges are not checked.
 */
export const parseOptions = (options: AllOptions, overrides: FlatOptions = {}): E.Either<string, Config> =>
  pipe(
    checkObject(options),
    E.tap(() => checkGroup(options, optionCodecs, '')),
    E.tap(({ limits = {} }) => checkGroup(limits, groupCodecs.limits, 'limits.')),
    E.tap(({ tuning = {} }) => checkGroup(tuning, groupCodecs.tuning, 'tuning.')),
    E.tap(({ cluster }) => E.fromNullable('option "cluster" is missing: the name that all nodes share')(cluster)),
    E.tap(() => checkKeys(options.encryptionKeys)),
    E.tap(({ schema }) => checkSchema(schema)),
    E.flatMap(parseAddresses),
    E.flatMap((addresses) => checkEntrySize(configOf(options, addresses, overrides))),
  )

/** Lets `given` override `base`, option by option, also within `limits` and `tuning`. */
export const mergeOptions = <T extends Partial<AllOptions>>(base: T, given: Partial<AllOptions> = {}): T => ({
  ...base,
  ...given,
  limits: { ...base.limits, ...given.limits },
  tuning: { ...base.tuning, ...given.tuning },
})

/** A `Left` holds the error message. */
type Check = E.Either<string, unknown>

const passed: Check = E.right(undefined)

const checkObject = (options: unknown): E.Either<string, Partial<AllOptions>> =>
  typeof options === 'object' && options !== null
    ? E.right(options)
    : E.left(`options must be an object, not ${show(options)}`)

const checkGroup = (group: object, codecs: Readonly<Record<string, t.Mixed>>, prefix: string): Check => {
  for (const [name, value] of Object.entries(group)) {
    if (value === undefined) continue
    const codec = Object.hasOwn(codecs, name) ? codecs[name] : undefined
    if (codec === undefined) return E.left(`there is no option "${prefix}${name}"${adviceFor(name)}`)
    if (!codec.is(value)) return E.left(`option "${prefix}${name}" must be ${codec.name}, not ${show(value)}`)
  }
  return passed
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

const checkEntrySize = (config: Config): E.Either<string, Config> => {
  const maxBytes = Math.floor(config.settings.maxMessageBytes / 4)
  if (config.maxEntryBytes <= maxBytes) return E.right(config)
  return E.left(
    `option "limits.maxEntryBytes" (${config.maxEntryBytes}) must be at most a quarter of "limits.maxMessageBytes": ${maxBytes}`,
  )
}

const checkSchema = (schema: Schema = {}): Check => {
  const bad = Object.entries(schema).find(([, codec]) => !isCodec(codec))
  if (bad === undefined) return passed
  const [key, codec] = bad
  return E.left(
    `option "schema": the codec of ${show(key)} must be an io-ts codec like t.number, or a Standard Schema validator (Zod, Valibot, ...), not ${show(codec)}`,
  )
}

const checkKeys = (keys: unknown): Check =>
  keys === undefined || isObservable(keys)
    ? passed
    : pipe(
        readKeys(keys),
        E.mapLeft((fault) => `option "encryptionKeys" ${fault}`),
      )
