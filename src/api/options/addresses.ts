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

/** The options `host`, `advertise` and `seeds`. */
export interface Addresses extends Seeding {
  /** The address to listen on, without a port. */
  readonly host: string
  readonly advertise: Advertised | undefined
}

/** Reads the addresses in the options, or returns the error message for the first invalid one. */
export const parseAddresses = ({
  host = defaultHost,
  advertise,
  seeds,
}: Partial<AllOptions>): E.Either<string, Addresses> =>
  pipe(
    E.Do,
    E.apS('host', parseHost(host)),
    E.apS('advertise', parseAdvertise(advertise)),
    E.apS('seeding', parseSeedsOption(seeds)),
    E.map(({ seeding, ...own }) => ({ ...own, ...seeding })),
  )

const parseHost = (host: string): E.Either<string, string> =>
  isBindable({ host, port: 0 })
    ? refuseUnset('host', host, host)
    : E.left(
        `option "host" must be a host name or an IP address without brackets and without a port, not ${show(host)}`,
      )

const parseAdvertise = (text: string | undefined): E.Either<string, Advertised | undefined> => {
  if (text === undefined) return E.right(undefined)
  return pipe(
    advertisedIn(text),
    E.fromNullable(
      `option "advertise" must be "host:port" or "host" (IPv6 with a port in brackets), not ${show(text)}`,
    ),
    E.filterOrElse(
      ({ host }) => !isWildcard(host),
      () =>
        `option "advertise" must be an address or a name of this machine that others can dial, not ${show(text)}: ` +
        'a wildcard means every interface, so peers would dial themselves',
    ),
    E.tap(({ host }) => refuseUnset('advertise', text, host)),
  )
}

/** `undefined:9000` is a valid address, but always a mistake. */
const refuseUnset = (option: string, given: unknown, host: string): E.Either<string, string> =>
  isUnset(host)
    ? E.left(
        `option "${option}": ${show(given)} looks like a variable that is not set: set it, or leave the option out`,
      )
    : E.right(host)

/** Gives lists of seeds while the node runs. The lists are not checked yet. */
export type SeedSource = Observable<unknown> | ((signal: AbortSignal) => unknown) | SrvName

/** Where a node gets its seeds. */
export interface Seeding {
  /** The fixed seeds. Empty if there is a source. */
  readonly seeds: readonly SeedAddress[]
  readonly seedSource: SeedSource | undefined
}

const parseSeedsOption = (seeds: AllOptions['seeds'] = []): E.Either<string, Seeding> => {
  if (isObservable(seeds) || typeof seeds === 'function') return E.right({ seeds: [], seedSource: seeds })
  const [only, ...others] = textsOf(seeds) ?? []
  if (!isSrv(only) || others.length > 0) {
    return pipe(
      parseSeeds(seeds),
      E.map((fixed) => ({ seeds: fixed, seedSource: undefined })),
    )
  }
  return pipe(
    parseSrv(only),
    E.fromNullable(`option "seeds": ${show(only)} is neither "srv:NAME" nor "srv://SERVER_IP:PORT/NAME"`),
    E.tap(({ name }) => refuseUnset('seeds', only, name)),
    E.map((seedSource) => ({ seeds: [], seedSource })),
  )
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
export const parseSeeds = (list: unknown): E.Either<string, readonly SeedAddress[]> =>
  pipe(
    textsOf(list),
    E.fromNullable(
      'option "seeds" must be a list of "host:port", a comma-separated string, or a function or Observable that gives ' +
        `either, not ${show(list)}`,
    ),
    E.flatMap(E.traverseArray(parseSeed)),
    E.map((seeds) => seeds.flat()),
  )

const parseSeed = (text: unknown): E.Either<string, readonly SeedAddress[]> => {
  if (isSrv(text)) return E.left(`option "seeds": ${show(text)} must be the whole option, not a part of a list`)
  const addresses = typeof text === 'string' ? addressesIn(text) : []
  return pipe(
    addresses[0],
    E.fromNullable(
      `option "seeds": ${show(text)} is not "host:port" (IPv6 in brackets, port 1 to 65535 or a range like 9000-9015)`,
    ),
    E.tap(({ host }) => refuseUnset('seeds', text, host)),
    E.as(addresses),
  )
}

/** One address for each port; none if the seed is invalid. */
const addressesIn = (text: string): readonly SeedAddress[] => {
  const [, first = text, lastPort] = /^(.*:\d+)-(\d+)$/.exec(text) ?? []
  const address = parseAddress(first)
  if (address === undefined || !isDialable(address)) return []
  if (lastPort === undefined) return [address]
  return (portsOf(`${address.port}-${lastPort}`) ?? []).map((port) => ({ ...address, port, isInRange: true }))
}

const advertisedIn = (text: string): Advertised | undefined => {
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
