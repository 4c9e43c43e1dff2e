import { isObservable, type Observable, of } from 'rxjs'
import type { Address } from '../../core/lib/address.js'
import type { AssumedIntervals } from '../../core/state/heartbeat-intervals.js'
import type { Settings } from '../../core/settings.js'
import { portsOf } from '../../lib/ports.js'
import type { defaults } from './defaults.js'
import type { Admit } from './admit.js'
import type { AllOptions } from './options.js'
import { type Advertised, hostOf, parseAdvertised, parseSeed } from './addresses.js'
import { sealBytes } from '../../network/security/sealed-frame.js'
import type { Schema } from './schema.js'

/** The validated options, with defaults. */
export interface Config {
  /** The address to listen on, and the ports of which the first free one is taken. */
  readonly host: string
  readonly ports: readonly number[]
  readonly advertise: Advertised | undefined
  readonly name: string | undefined
  readonly seeds: readonly Address[]
  readonly settings: Settings
  readonly roundJitterMs: number
  /** The maximum size of a message on the wire. `settings.maxMessageBytes` excludes the overhead of encryption. */
  readonly maxMessageBytes: number
  readonly maxEntryBytes: number
  readonly maxKeyBytes: number
  readonly maxDepth: number
  readonly schema: Schema | undefined
  /** Makes the stream of key lists. A function, so that printing a configuration does not reveal keys. */
  readonly keys: (() => Observable<unknown>) | undefined
  readonly admit: Admit | undefined
}

/** The options, with defaults for those that were left out. */
export type Completed = { readonly [K in keyof typeof defaults]: NonNullable<AllOptions[K]> } & AllOptions

/** With fewer peers, a digest with names is hardly longer than a positional digest. */
const positionalDigestMinPeers = 8

export const configOf = ({ keys, ...all }: Completed): Config => ({
  host: hostOf(all),
  ports: portsOf(all.port ?? 0) ?? [],
  advertise: all.advertise === undefined ? undefined : parseAdvertised(all.advertise),
  name: all.name,
  seeds: (all.seeds ?? []).flatMap((seed) => parseSeed(seed) ?? []),
  roundJitterMs: all.roundJitterMs,
  maxMessageBytes: all.maxMessageBytes,
  maxEntryBytes: all.maxEntryBytes,
  maxKeyBytes: all.maxKeyBytes,
  maxDepth: all.maxDepth,
  schema: all.schema,
  admit: all.admit,
  keys: keys === undefined ? undefined : () => (isObservable(keys) ? keys : of(keys)),
  settings: {
    ...all,
    // what encryption adds must fit into a message, too
    maxMessageBytes: all.maxMessageBytes - (keys === undefined ? 0 : sealBytes),
    phi: {
      distribution: all.phiDistribution,
      minDeviationMs: all.phiMinDeviationMs,
      acceptablePauseMs: all.phiAcceptablePauseMs,
    },
    assumedIntervals: assumedIntervals(all),
    isObserver: all.observer ?? false,
    positionalDigestMinPeers,
  },
})

/** The initial estimate. With dozens of nodes and a fanout of 1, every second exchange brings a newer heartbeat of a peer. */
const assumedIntervals = ({ heartbeatIntervalMs, roundIntervalMs }: Completed): AssumedIntervals => {
  const meanMs = 2 * Math.max(heartbeatIntervalMs, roundIntervalMs)
  return { meanMs, deviationMs: meanMs / 2, weight: 8 }
}
