import { isIPv4 } from 'node:net'
import { externalHosts } from '../../gossip/for-features.js'
import { ConfigError, type GossipOptions, nssocketTransport, type Transport } from '../../gossip/index.js'
import { formatAddress } from '../../lib/pure/address.js'
import { isWildcard } from '../../lib/hosts.js'
import { wireLimits } from '../../gossip/network/wire/bytes.js'

/** The options of `new Gossiper`: those of npm `grapevine`, and those of `createGossip` except its `host` and `name`. */
export interface GossiperOptions extends Partial<Omit<GossipOptions, 'host' | 'name' | 'port' | 'schema'>> {
  /** The TCP port to listen on. Must be given, and not 0: it is a part of this process's name. */
  readonly port: number
  /** The address to bind to, and for others to dial. Default `127.0.0.1`: this machine alone. */
  readonly address?: string | undefined
  /** `host:port` of processes through which to find the others. Default none. */
  readonly seeds?: readonly string[] | undefined
  /**
   * Whether to speak the protocol of npm `grapevine` 1.x as well, on the same port. Default `false`. For the time in which
   * processes of the old package are replaced; `stopLegacy()` ends it.
   *
   * That protocol is not authenticated. With `encryptionKeys` or `admit`, `start` fails unless `encryptionKeys` is an array that includes `'plain'`.
   */
  readonly legacy?: boolean | undefined
}

const MiB = 1024 * 1024
const { maxNameBytes: _, ...largestSizes } = wireLimits

/**
 * The defaults that differ from those of `createGossip`.
 *
 * The old package has no limits, so these are as high as a process can bear. Its users run small clusters, where rumors carry a
 * write to every peer. Rounds only repair losses, so they can be rare, which saves CPU.
 */
const defaults = {
  cluster: 'grapevine',
  tuning: {
    roundIntervalMs: 4_000,
    heartbeatIntervalMs: 4_000,
    /** In a cluster of three, each round contacts both others: listeners for `gossip` may expect each peer within 8 s. */
    fanout: 2,
    /** In 19 of 20 writes to 20 peers, pushes alone reach all. */
    rumorFanout: 2,
  },
  limits: { ...largestSizes, maxKeysPerPeer: 1_000_000, maxStateBytes: 1024 * MiB },
} as const satisfies GossipOptions

/** A transport that fits these defaults: connections last from one round to the next, and several large messages may wait. */
export const gossiperTransport = (): Transport =>
  nssocketTransport({ idleTimeoutMs: 60_000, inboundIdleTimeoutMs: 90_000, maxQueuedBytes: 64 * MiB })

/** The options as an object with a port; throws the errors of the old package. */
export const readOptions = (given: number | GossiperOptions): GossiperOptions => {
  const options = typeof given === 'number' ? { port: given } : (given as GossiperOptions | undefined)
  if (typeof options?.port !== 'number' || options.port === 0) throw new Error('must specify a port')
  if (seedsOf(options).includes(nameOf(options))) throw new Error('cannot specify self as seed')
  return options
}

/** The name of the process: where others reach it. */
export const nameOf = ({ address = '127.0.0.1', port }: GossiperOptions): string =>
  formatAddress({ host: address, port })

/** The seeds. Empty if the option is not an array; `start` reports that. */
export const seedsOf = ({ seeds }: GossiperOptions): readonly string[] =>
  Array.isArray(seeds) ? (seeds as string[]) : []

/**
 * Converts the options to those of `createGossip`. Throws a `ConfigError` if the old protocol would bypass `encryptionKeys` or `admit`
 * without the application's consent. A stream of keys cannot give that consent, because a later list could drop `'plain'`.
 */
export const gossipOptionsOf = ({ address, legacy, ...options }: GossiperOptions): GossipOptions => {
  const { encryptionKeys: keys, admit } = options
  const allowsPlain = (keys === undefined && admit === undefined) || (Array.isArray(keys) && keys.includes('plain'))
  if (legacy === true && !allowsPlain) {
    throw new ConfigError(
      'option "legacy" lets anybody who reaches the port read and write values, despite "encryptionKeys" and "admit": remove "legacy", or ' +
        'accept that during the migration by setting "encryptionKeys" to an array that includes "plain"',
    )
  }
  const limits = { ...defaults.limits, ...options.limits }
  const tuning = { ...defaults.tuning, ...options.tuning }
  const advertise = options.advertise ?? dualStackHost(address, options.port)
  return { ...defaults, ...options, limits, tuning, host: address, advertise }
}

/** Programs for npm `grapevine` set no `advertise`, so on `::` a Gossiper prefers the machine's only IPv4 address to its IPv6 addresses. */
const dualStackHost = (host: unknown, port: number): string | undefined => {
  if (typeof host !== 'string' || !isWildcard(host)) return undefined
  const hosts = externalHosts({ host, port })
  const ipv4Hosts = hosts.filter(isIPv4)
  return hosts.length > 1 && ipv4Hosts.length === 1 ? ipv4Hosts[0] : undefined
}
