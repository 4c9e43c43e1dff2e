import { isIPv6, SocketAddress } from 'node:net'

const mappedIpv4 = /^::ffff:(?=\d+\.)/i

/** Converts `::ffff:10.0.0.1` to `10.0.0.1`. */
export const withoutMapping = (ip: string): string => ip.replace(mappedIpv4, '')

/** Normalizes an IP address, so that equal addresses have equal text. */
export const canonicalIp = (ip: string): string => {
  if (!ip.includes(':') || !isIPv6(ip)) return ip // `isIPv6` is slow, so the cheap test comes first
  const [address = ip, zone] = ip.split('%')
  const written = withoutMapping(new SocketAddress({ address, family: 'ipv6' }).address)
  return zone === undefined ? written : `${written}%${zone}`
}
