import { BoundedMap } from './bounded-map.js'

/** Where a peer listens: a host (name, IPv4, or IPv6 without brackets) and a TCP port. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** An address that a node contacts to join the cluster. */
export interface SeedAddress extends Address {
  /**
   * Whether this address comes from a seed with a port range, such as `localhost:7820-7829`. Some of the ports in a
   * range are usually unused.
   */
  readonly isInRange?: boolean
  /** Whether this is one of our own addresses. */
  readonly isOwn?: boolean
  /** Whether the seed source lets only one node bootstrap, so we don't have to wait for others to appear. */
  readonly isArbitrated?: boolean
  /** Whether the address is on this machine, where a closed port proves that no node is running. */
  readonly isLocal?: boolean
  /** The DNS name that resolved to this address. */
  readonly name?: string | undefined
  /** Whether the DNS name resolves to several machines. */
  readonly isOneOfSeveral?: boolean
  /** Whether the host is a DNS name that hasn't resolved yet. */
  readonly isUnresolved?: boolean
  /** Whether the host is a DNS name whose first lookup is still queued or running. */
  readonly isPending?: boolean
}

const longestHost = 253
const hostPattern = /^[A-Za-z0-9._:%-]+$/

/** Caches recently parsed addresses, since the same few keep appearing in messages. */
const parsed = new BoundedMap<string, Address>(4096)

/**
 * Formats an address as `host:port`, with brackets around an IPv6 host.
 *
 * @example formatAddress({ host: '::1', port: 7820 }) // '[::1]:7820'
 */
export const formatAddress = ({ host, port }: Address): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`

/**
 * Parses `host:port` or `[ipv6]:port`. Returns `undefined` if the text matches neither form or the port is outside
 * 0..65535. Port 0 is accepted because a node can listen on it, but it can't be dialled (see `isDialable`).
 *
 * The result is frozen, because applications receive the same object that the node dials.
 *
 * @example parseAddress('[::1]:7820') // { host: '::1', port: 7820 }
 */
export const parseAddress = (text: string): Address | undefined => {
  const known = parsed.get(text)
  if (known !== undefined || text.length > longestHost + 8) return known
  const [, ipv6, host = ipv6 ?? '', digits] = /^(?:\[([^\]:]*:[^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text) ?? []
  const address = Object.freeze({ host, port: Number(digits) })
  if (!isAddress(address)) return undefined
  parsed.set(text, address)
  return address
}

/**
 * Removes the brackets around a host that isn't an IPv6 address. Templates write `[HOST]:7820` to suit both IP
 * versions, so we accept that from users, but not from peers.
 */
export const withoutSpareBrackets = (text: string): string => text.replace(/^\[([^\]:]+)\](?=:|$)/, '$1')

/** Strips the port from a formatted address. Useful for inbound connections, whose source port keeps changing. */
export const hostOf = (text: string): string => text.slice(0, text.lastIndexOf(':'))

/** Compares two addresses literally, without resolving host names. */
export const isSameAddress = (a: Address, b: Address): boolean => a.host === b.host && a.port === b.port

export const distinct = <A extends Address>(addresses: readonly A[]): A[] => [
  ...new Map(addresses.map((address) => [formatAddress(address), address])).values(),
]

export const isAddress = ({ host, port }: Address): boolean =>
  host.length <= longestHost && hostPattern.test(host) && Number.isInteger(port) && port >= 0 && port <= 65_535

/** Whether another node can connect to the address: it is valid, and its port is not 0. */
export const isDialable = (address: Address): boolean => isAddress(address) && address.port !== 0
