import { isIP, isIPv6 } from 'node:net'
import * as E from 'fp-ts/lib/Either.js'
import { pipe } from 'fp-ts/lib/function.js'
import { isObservable, type Observable } from 'rxjs'
import {
  type Address,
  formatAddress,
  isAddress,
  isDialable,
  parseAddress,
  type SeedAddress,
  withoutSpareBrackets,
} from '../../../lib/pure/address.js'
import { hasMethod } from '../../../lib/arguments.js'
import { isWildcard } from '../../../lib/hosts.js'
import { portsOf } from '../../../lib/ports.js'
import { show, showRedacted } from '../../../lib/show.js'
import type { AllOptions, SeedRegistry } from './options.js'

export interface Addresses {
  /** The address to listen on, without a port. */
  readonly host: string
  /** The address that peers connect to. The port defaults to the bound port. */
  readonly advertise: { readonly host: string; readonly port: number | undefined } | undefined
  /** The static seeds. Empty if `seedSource` is set. */
  readonly seeds: readonly SeedAddress[]
  readonly seedSource: SeedSource | undefined
}

/** Supplies seed lists at runtime. The lists still need validating. */
export type SeedSource = Observable<unknown> | ((signal: AbortSignal) => unknown) | SrvName | SeedRegistry

export const isSeedRegistry = (seeds: unknown): seeds is SeedRegistry => hasMethod(seeds, 'register$')

/** A DNS name with SRV records (RFC 2782). */
export interface SrvName {
  readonly name: string
  /** The name server to query, as `ip:port`. Defaults to the system's name servers. */
  readonly server: string | undefined
}

/** A `Left` holds the error message. */
export type Parsed<T> = E.Either<string, T>

/** Default to loopback so that listening on a network is opt-in. */
const defaultHost = '127.0.0.1'

export const parseAddresses = ({ host = defaultHost, advertise, seeds }: Partial<AllOptions>): Parsed<Addresses> =>
  pipe(
    E.Do,
    E.apS('host', parseHost(host)),
    E.apS('advertise', parseAdvertise(advertise)),
    E.apS('seedSource', parseSeedSource(seeds)),
    E.bind('seeds', ({ seedSource }) => parseSeeds(seedSource === undefined && seeds !== undefined ? seeds : [])),
  )

const parseHost = (host: string): Parsed<string> => {
  if (isBindable(host)) return unlessUnset('host', host, host, host)
  return E.left(
    `option "host" must be a host name or an IP address without brackets or a port, not ${showRedacted(host)}`,
  )
}

const parseAdvertise = (text: string | undefined): Parsed<Addresses['advertise']> => {
  if (text === undefined) return E.right(undefined)
  if (/^[1-9]\d*$/.test(text))
    return E.left(`option "advertise" must be "host:port" or "host", not just the port ${text}`)
  // Kubernetes doesn't put brackets around an IPv6 address in POD_IP.
  const { host, port } = isIPv6(text) ? { host: text, port: 0 } : (parseWithDefaultPort(text, 0) ?? {})
  if (host === undefined || !isBindable(host)) {
    return E.left(
      `option "advertise" must be "host:port" or "host" (for IPv6 with a port, use "[address]:port"), not ${showRedacted(text)}`,
    )
  }
  if (!isWildcard(host)) return unlessUnset('advertise', text, host, { host, port: port || undefined })
  return E.left(
    `option "advertise" must be an address or host name that peers can connect to, not ${showRedacted(text)}: ` +
      'with a wildcard address, peers would connect to themselves',
  )
}

const parseWithDefaultPort = (text: string, port: number): Address | undefined => {
  const bare = withoutSpareBrackets(text)
  return parseAddress(bare) ?? parseAddress(`${bare}:${port}`)
}

/** A host may contain a colon only if it is an IPv6 address. */
const isBindable = (host: string): boolean => isAddress({ host, port: 0 }) && (!host.includes(':') || isIPv6(host))

/**
 * Rejects addresses like `undefined:7820`, which are technically valid but come from an unset variable in a template
 * string.
 */
const unlessUnset = <T>(option: string, given: unknown, host: string, parsed: T): Parsed<T> => {
  if (host !== 'undefined' && host !== 'null') return E.right(parsed)
  return E.left(`option "${option}": ${show(given)} looks like an unset variable; set it or omit the option`)
}

/** Parses a dynamic seed source. The result is `undefined` for static seeds. */
const parseSeedSource = (seeds: AllOptions['seeds']): Parsed<SeedSource | undefined> => {
  if (isObservable(seeds) || typeof seeds === 'function' || isSeedRegistry(seeds)) return E.right(seeds)
  if (hasMethod(seeds, 'save'))
    return E.left(
      'option "seeds" cannot use a store directly; wrap it with storeSeeds(store) from grapevine-rx/storage',
    )
  const [only, ...others] = textsOf(seeds) ?? []
  if (!isSrv(only) || others.length > 0) return E.right(undefined)
  const srv = parseSrv(only)
  if (srv !== undefined) return unlessUnset('seeds', only, srv.name, srv)
  const shown = /[@=]/.test(only) ? showRedacted(only) : show(only) // redacting every URL would hide the mistake
  return E.left(`option "seeds": ${shown} is neither "srv:NAME" nor "srv://SERVER_IP:PORT/NAME"`)
}

/** Whether the text is an SRV name. `srv:7820` isn't one: it's a host and port. */
const isSrv = (text: unknown): text is string => typeof text === 'string' && /^srv:(?![\d-]+$)/.test(text)

const parseSrv = (text: string): SrvName | undefined => {
  const [, server, name] = /^srv:(?:\/\/([^/]+)\/)?([\w.-]{1,253})$/.exec(text) ?? []
  if (name === undefined) return undefined
  if (server === undefined) return { name, server }
  const address = parseWithDefaultPort(server, 53)
  if (address === undefined || !isDialable(address) || isIP(address.host) === 0) return undefined
  return { name, server: formatAddress(address) }
}

export const splitSeeds = (list: string): string[] => list.match(/[^\s,;]+/g) ?? []

const textsOf = (list: unknown): readonly unknown[] | undefined => {
  if (typeof list === 'string') return splitSeeds(list)
  return Array.isArray(list) ? (list as unknown[]).flatMap(splitEntry) : undefined
}

/** Keeps an empty entry, so that an unset variable is refused instead of leaving the node without seeds. */
const splitEntry = (entry: unknown): readonly unknown[] => {
  const texts = typeof entry === 'string' ? splitSeeds(entry) : []
  return texts.length === 0 ? [entry] : texts
}

/** Parses a `SeedList` into addresses, or returns an error message. */
const parseSeeds = (list: unknown): Parsed<readonly SeedAddress[]> =>
  pipe(
    textsOf(list),
    E.fromNullable(
      'option "seeds" must be a list of "host:port" addresses, a comma-separated string, or a function or Observable that provides ' +
        `one of those, not ${showRedacted(list)}`,
    ),
    E.flatMap(E.traverseArray(parseSeed)),
    E.map((seeds) => seeds.flat()),
  )

/** Like `parseSeeds`, but throws if the list is invalid. Used for lists supplied at runtime. */
export const validSeeds = (list: unknown): readonly SeedAddress[] => {
  const parsed = parseSeeds(list)
  if (E.isLeft(parsed)) throw new Error(parsed.left)
  return parsed.right
}

const parseSeed = (text: unknown): Parsed<readonly SeedAddress[]> => {
  if (isSrv(text))
    return E.left(`option "seeds": ${showRedacted(text)} cannot be part of a list; pass the SRV name on its own`)
  const addresses = typeof text === 'string' ? addressesIn(text.replace(/^tcp:\/\/|\/$/gi, '')) : []
  if (addresses[0] !== undefined) return unlessUnset('seeds', text, addresses[0].host, addresses)
  return E.left(
    `option "seeds": ${showRedacted(text)} is not "host:port" (IPv6 in brackets, port 1 to 65535 or a range like 7820-7835)`,
  )
}

const addressesIn = (text: string): readonly SeedAddress[] => {
  const [, first = text, lastPort] = /^(.*:\d+)-(\d+)$/.exec(text) ?? []
  const address = parseAddress(withoutSpareBrackets(first))
  if (address === undefined || !isDialable(address)) return []
  if (lastPort === undefined) return [address]
  return (portsOf(`${address.port}-${lastPort}`) ?? []).map((port) => ({ ...address, port, isInRange: true }))
}
