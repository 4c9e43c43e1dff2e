import { isIPv6, SocketAddress } from 'node:net'

/** Whether the host is a wildcard address, like `0.0.0.0`. */
export const isWildcard = (host: string): boolean => wildcards.has(canonical(host))

/** Whether the host is a loopback address, like `127.0.0.1`. */
export const isLoopback = (host: string): boolean => loopback.test(canonical(host))

const wildcards: ReadonlySet<string> = new Set(['', '0.0.0.0', '[::]', '[::ffff:0:0]'])
const loopback = /^127(\.\d+){3}$|^\[::1\]$|^\[::ffff:7f..:|^(.+\.)?localhost\.?$/

/** Normalizes a host with the URL parser, which also understands `0` and `127.1`. IPv6 addresses get brackets. */
const canonical = (host: string): string => {
  const url = host.includes(':') ? `http://[${host}]/` : `http://${host}/`
  return URL.canParse(url) ? new URL(url).hostname : host
}

const mappedIpv4 = /^::ffff:(?=\d+\.)/i

/** Converts `::ffff:10.0.0.1` to `10.0.0.1`. */
export const withoutMapping = (ip: string): string => ip.replace(mappedIpv4, '')

/** Normalizes an IP address so it can be compared as a string. */
export const canonicalIp = (ip: string): string => {
  if (!ip.includes(':') || !isIPv6(ip)) return ip // `isIPv6` is slow, so the cheap test comes first
  const [address = ip, zone] = ip.split('%')
  const written = withoutMapping(new SocketAddress({ address, family: 'ipv6' }).address)
  return zone === undefined ? written : `${written}%${zone}`
}
