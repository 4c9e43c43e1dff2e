import { isObservable, type Observable, of } from 'rxjs'
import type { Settings } from '../../core/state/settings.js'
import { portsOf } from '../../lib/ports.js'
import { defaults, derivedSettings, fixedSettings } from './defaults.js'
import type { Admit, AllOptions, Limits, Tuning } from './options.js'
import type { Addresses } from './addresses.js'
import type { Schema } from './schema.js'

/** The validated options, with defaults. */
export interface Config extends Addresses {
  /** The node listens on the first of these that is free. */
  readonly ports: readonly number[]
  readonly name: string | undefined
  readonly roles: readonly string[]
  readonly settings: Settings
  readonly maxEntryBytes: number
  readonly maxKeyBytes: number
  readonly maxDepth: number
  readonly schema: Schema | undefined
  /** Makes the stream of key lists. A function, so that printing a configuration does not reveal keys. */
  readonly keys: (() => Observable<unknown>) | undefined
  readonly admit: Admit | undefined
}

/** The options without their groups, and the settings that have no option. Tests of the protocol may set any of them. */
export type FlatOptions = Partial<Omit<AllOptions, 'limits' | 'tuning'> & Limits & Tuning & InternalSettings>

type InternalSettings = typeof fixedSettings & Omit<ReturnType<typeof derivedSettings>, keyof AllOptions>
type Defaulted = { readonly [K in keyof (Limits & Tuning)]-?: NonNullable<(Limits & Tuning)[K]> }
type Completed = AllOptions & Defaulted & typeof fixedSettings & ReturnType<typeof derivedSettings>

/** Adds the defaults to valid options. */
export const configOf = (
  { limits, tuning, ...options }: AllOptions,
  addresses: Addresses,
  overrides: FlatOptions,
): Config => {
  const given = { cluster: options.cluster, ...withoutUndefined({ ...options, ...limits, ...tuning, ...overrides }) }
  return arranged(
    { ...defaults.limits, ...defaults.tuning, ...fixedSettings, ...derivedSettings(given), ...given },
    addresses,
  )
}

const withoutUndefined = <T extends object>(object: T) =>
  Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as {
    readonly [K in keyof T]?: NonNullable<T[K]>
  }

const arranged = ({ encryptionKeys: keys, ...all }: Completed, addresses: Addresses): Config => ({
  ...addresses,
  ports: portsOf(all.port ?? 0) ?? [],
  name: all.name,
  roles: [...new Set(all.roles)],
  maxEntryBytes: all.maxEntryBytes,
  maxKeyBytes: all.maxKeyBytes,
  maxDepth: all.maxDepth,
  schema: all.schema,
  admit: all.admit,
  keys: keys === undefined ? undefined : () => (isObservable(keys) ? keys : of(keys)),
  settings: {
    ...all,
    phi: {
      distribution: all.phiDistribution,
      minDeviationMs: all.phiMinDeviationMs,
    },
    aloneAfterMs: all.bootstrap?.aloneAfterMs,
    isObserver: all.observer ?? false,
  },
})
