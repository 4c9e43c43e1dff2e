import { isIP, isIPv6 } from 'node:net'
import { type Either, isLeft, left, right } from 'fp-ts/lib/Either.js'
import { isObservable, type Observable } from 'rxjs'
import {
  type Address,
  formatAddress,
  isAddress,
  isDialable,
  parseAddress,
  type SeedAddress,
} from '../../core/lib/address.js'
import type { SrvName } from '../../lib/srv.js'
import { portsOf } from '../../lib/ports.js'
import { show } from '../../lib/show.js'
import { isUnset, isWildcard } from '../../lib/hosts.js'
import type { AllOptions } from './options.js'

/** Where others reach a node; without a port it is the one that was bound. */
export interface Advertised {
  readonly host: string
  readonly port: number | undefined
}

/** Loopback, so that a node listens on a network only if the application asks for it. */
const defaultHost = '127.0.0.1'

/** The address to listen on, without a port. */
export const hostOf = ({ host = defaultHost }: AllOptions): string => host

/** The error message for an invalid `host`, `advertise` or `seeds`. */
export const addressFault = (options: AllOptions): string | undefined => {
  const { host, advertise, seeds } = options
  if (!isBindable({ host: hostOf(options), port: 0 })) {
    return `option "host" must be a host name or an IP address without brackets and without a port, not ${show(host)}`
  }
  const advertised = advertise === undefined ? undefined : parseAdvertised(advertise)
  if (advertise !== undefined && advertised === undefined) {
    return `option "advertise" must be "host:port" or "host" (IPv6 with a port in brackets), not ${show(advertise)}`
  }
  if (advertised !== undefined && isWildcard(advertised.host)) {
    return (
      `option "advertise" must be an address or a name of this machine that others can dial, not ${show(advertise)}: ` +
      'a wildcard means every interface, so peers would dial themselves'
    )
  }
  const parsed = parseSeedsOption(seeds)
  if (isLeft(parsed)) return parsed.left
  return unsetFault('host', host, host) ?? unsetFault('advertise', advertise, advertised?.host)
}

/** `undefined:9000` is a valid address, but always a mistake. */
const unsetFault = (option: string, given: unknown, host: string | undefined): string | undefined =>
  host !== undefined && isUnset(host)
    ? `option "${option}": ${show(given)} looks like a variable that is not set: set it, or leave the option out`
    : undefined

/** Gives lists of seeds while the node runs. The lists are not checked yet. */
export type SeedSource = Observable<unknown> | ((signal: AbortSignal) => unknown) | SrvName

/** Where a node gets its seeds. */
export interface Seeding {
  /** The fixed seeds. Empty if there is a source. */
  readonly seeds: readonly SeedAddress[]
  readonly seedSource: SeedSource | undefined
}

/** Reads the option `seeds`, or returns the error message for an invalid one. */
export const parseSeedsOption = (seeds: AllOptions['seeds'] = []): Either<string, Seeding> => {
  if (isObservable(seeds) || typeof seeds === 'function') return right({ seeds: [], seedSource: seeds })
  const [only, ...others] = textsOf(seeds) ?? []
  if (!isSrv(only) || others.length > 0) {
    const parsed = parseSeeds(seeds)
    return isLeft(parsed) ? parsed : right({ seeds: parsed.right, seedSource: undefined })
  }
  const seedSource = parseSrv(only)
  if (seedSource === undefined) {
    return left(`option "seeds": ${show(only)} is neither "srv:NAME" nor "srv://SERVER_IP:PORT/NAME"`)
  }
  const fault = unsetFault('seeds', only, seedSource.name)
  return fault === undefined ? right({ seeds: [], seedSource }) : left(fault)
}

/** `srv:9000` is a host with a port. */
const isSrv = (text: unknown): text is string => typeof text === 'string' && /^srv:(?![\d-]+$)/.test(text)

const parseSrv = (text: string): SrvName | undefined => {
  const [, server, name] = /^srv:(?:\/\/([^/]+)\/)?([\w.-]{1,253})$/.exec(text) ?? []
  if (name === undefined) return undefined
  if (server === undefined) return { name, server }
  const address = parseAddress(server) ?? parseAddress(`${server}:53`)
  if (address === undefined || !isDialable(address) || isIP(address.host) === 0) return undefined
  return { name, server: formatAddress(address) }
}

const textsOf = (list: unknown): readonly unknown[] | undefined => {
  if (typeof list !== 'string') return Array.isArray(list) ? list : undefined
  return list
    .split(',')
    .map((text) => text.trim())
    .filter((text) => text !== '')
}

/** The addresses in a `SeedList`, or the error message for an invalid one. */
export const parseSeeds = (list: unknown): Either<string, readonly SeedAddress[]> => {
  const texts = textsOf(list)
  if (texts === undefined) {
    return left(
      'option "seeds" must be a list of "host:port", a comma-separated string, or a function or Observable that gives ' +
        `either, not ${show(list)}`,
    )
  }
  const seeds: SeedAddress[] = []
  for (const text of texts) {
    if (isSrv(text)) return left(`option "seeds": ${show(text)} must be the whole option, not a part of a list`)
    const addresses = typeof text === 'string' ? parseSeed(text) : []
    const fault =
      addresses.length === 0
        ? `option "seeds": ${show(text)} is not "host:port" (IPv6 in brackets, port 1 to 65535 or a range like 9000-9015)`
        : unsetFault('seeds', text, addresses[0]?.host)
    if (fault !== undefined) return left(fault)
    seeds.push(...addresses)
  }
  return right(seeds)
}

/** One address for each port; none if the seed is invalid. */
const parseSeed = (text: string): readonly SeedAddress[] => {
  const [, first = text, lastPort] = /^(.*:\d+)-(\d+)$/.exec(text) ?? []
  const address = parseAddress(first)
  if (address === undefined || !isDialable(address)) return []
  if (lastPort === undefined) return [address]
  return (portsOf(`${address.port}-${lastPort}`) ?? []).map((port) => ({ ...address, port, isInRange: true }))
}

export const parseAdvertised = (text: string): Advertised | undefined => {
  if (isIPv6(text)) return { host: text, port: undefined } // as Kubernetes writes it into POD_IP
  const whole = parseAddress(text)
  if (whole !== undefined) return isBindable(whole) ? { host: whole.host, port: whole.port || undefined } : undefined
  const host = /^\[(.*)\]$/.exec(text)?.[1]
  if (host !== undefined) return isIPv6(host) ? { host, port: undefined } : undefined
  return !text.includes(':') && isAddress({ host: text, port: 0 }) ? { host: text, port: undefined } : undefined
}

/** A host may contain a colon only if it is an IPv6 address. */
const isBindable = (address: Address): boolean =>
  isAddress(address) && (!address.host.includes(':') || isIPv6(address.host))
