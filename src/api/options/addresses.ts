import { isIPv6 } from 'node:net'
import { type Address, isAddress, isDialable, parseAddress } from '../../core/lib/address.js'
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
  const { host, advertise, seeds = [] } = options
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
  const bad = seeds.find((seed) => parseSeed(seed) === undefined)
  if (bad !== undefined) return `option "seeds": ${show(bad)} is not "host:port" (IPv6 in brackets, port 1 to 65535)`
  return (
    unsetFault('host', host, host) ??
    unsetFault('advertise', advertise, advertised?.host) ??
    seeds.map((seed) => unsetFault('seeds', seed, parseSeed(seed)?.host)).find((fault) => fault !== undefined)
  )
}

/** `undefined:9000` is a valid address, but always a mistake. */
const unsetFault = (option: string, given: string | undefined, host: string | undefined): string | undefined =>
  host !== undefined && isUnset(host)
    ? `option "${option}": ${show(given)} looks like a variable that is not set: set it, or leave the option out`
    : undefined

export const parseSeed = (text: string): Address | undefined => {
  const address = parseAddress(text)
  return address !== undefined && isDialable(address) ? address : undefined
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
