import { isIPv4, isIPv6, SocketAddress } from 'node:net'

/**
 * The IP versions that a socket reaches. A socket that is bound to `::` reaches IPv4 as well, through mapped addresses. A
 * socket that is bound to one address reaches only addresses of the same kind.
 */
export type Reach = 'ipv4' | 'ipv6' | 'both' | 'mapped'

const mapped = '::ffff:'
const mappedIpv4 = /^::ffff:(?=\d+\.)/i

/** The IP versions that a socket reaches if it is bound to that address. */
export const reachOf = (bound: string): Reach => {
  if (isIPv4(bound)) return 'ipv4'
  if (bound === '::') return 'both'
  return mappedIpv4.test(bound) ? 'mapped' : 'ipv6'
}

/** Converts a canonical IP address to the form that such a socket needs; `undefined` if the socket cannot reach it. */
export const asReached = (ip: string, reach: Reach): string | undefined => {
  if (!isIPv4(ip)) return reach === 'ipv6' || reach === 'both' ? ip : undefined
  if (reach === 'ipv4') return ip
  return reach === 'ipv6' ? undefined : mapped + ip
}

/** Converts `::ffff:10.0.0.1` to `10.0.0.1`. */
export const withoutMapping = (ip: string): string => ip.replace(mappedIpv4, '')

/** Normalizes an IP address, so that equal addresses have equal text. */
export const canonicalIp = (ip: string): string => {
  if (!ip.includes(':') || !isIPv6(ip)) return ip // `isIPv6` is slow, so the cheap test comes first
  const [address = ip, zone] = ip.split('%')
  const written = withoutMapping(new SocketAddress({ address, family: 'ipv6' }).address)
  return zone === undefined ? written : `${written}%${zone}`
}
