import { isIP } from 'node:net'
import { type Address, formatAddress, isSameAddress } from '../core/lib/address.js'
import type { Diagnostic } from '../core/state/events.js'
import { longestAddress } from '../core/state/messages/codec.js'
import { ConfigError } from '../lib/errors.js'
import { isLoopback, isWildcard } from '../lib/hosts.js'
import type { Transport } from '../network/transport/transport.js'
import { jsonSizes } from '../network/wire/messages.js'
import type { Place } from './local-address.js'
import type { Config } from './options/config.js'

/** Throws if a row or an entry could never be sent. A row must fit into a digest, and each must fit into half of a message. */
export const refuseTooSmallMessages = ({ name: given, settings }: Config, address: Address): void => {
  const { cluster, maxMessageBytes, maxEntryBytes, maxDigestBytes } = settings
  const name = given ?? formatAddress(address)
  const max = Number.MAX_SAFE_INTEGER
  const row = { name, generation: max, heartbeat: max, maxVersion: max, gcVersion: max } as const
  const rowBytes = jsonSizes.row({ ...row, status: 'alive', ageMs: 0 })
  if (rowBytes > maxDigestBytes) {
    throw new ConfigError(
      `option "limits.maxDigestBytes" (${maxDigestBytes}) is too small for names this long: at least ${rowBytes} are needed`,
    )
  }
  const forRow = jsonSizes.envelope(cluster, { name, address, generation: max }, longestAddress) + rowBytes
  const forEntry = jsonSizes.deltaHeader({ name, address }) + maxEntryBytes
  const needed = 2 * Math.max(forRow, forEntry)
  if (needed <= maxMessageBytes) return
  throw new ConfigError(
    `option "limits.maxMessageBytes" (${maxMessageBytes}) is too small for names this long and entries of maxEntryBytes = ` +
      `${maxEntryBytes}: at least ${needed} are needed, or shorter names, or a smaller maxEntryBytes`,
  )
}

/** What a node reports about valid options that may be a mistake. */
export function* diagnosticsAtStart(
  { seeds, keys }: Config,
  { advertised, bound }: Place,
  { isProtected }: Transport,
): Iterable<Diagnostic> {
  if (seeds.length > 0 && seeds.every((seed) => isSameAddress(seed, advertised))) {
    const address = formatAddress(advertised)
    const message = `the only seed, ${address}, is this node itself: it waits for other nodes to contact it; to join an existing cluster, add another seed`
    yield { kind: 'self-as-seed', message, address }
  }
  // A network reaches a node that listens there, or whose advertised address a proxy forwards.
  const exposed = [advertised, bound].find(({ host }) => !isLoopback(host))
  if (keys !== undefined || isProtected === true || exposed === undefined) return
  const message =
    'messages are not encrypted: anybody who reaches this port can read and forge them; set "encryptionKeys" (npx grapevine-rx key), or ' +
    'encryptionKeys: ["plain"] if the network is trusted'
  yield { kind: 'unencrypted', message, address: formatAddress(exposed) }
}

/**
 * Throws if a node with a remote seed advertises a loopback address. Its peers would dial themselves.
 *
 * Only seeds with an IP address are checked, because DNS names are not resolved yet.
 */
export const refuseLoopbackOnNetwork = ({ seeds, settings }: Config, address: Address): void => {
  if (settings.isObserver) return // no peer dials an observer
  const seed = seeds.find(({ host }) => isIP(host) !== 0 && !isLoopback(host) && !isWildcard(host))
  if (seed === undefined || !isLoopback(address.host)) return
  throw new ConfigError(
    `the seed ${formatAddress(seed)} is on a network, where nobody can reach this node at ${formatAddress(address)}: set ` +
      '"host" to an address of this machine on that network, or to "0.0.0.0" (and "advertise" where others use another address)',
  )
}
