import { NODATA, NOTFOUND, Resolver } from 'node:dns/promises'
import { type Address, formatAddress, isDialable } from '../core/lib/address.js'

/** A DNS name with SRV records (RFC 2782). */
export interface SrvName {
  readonly name: string
  /** The name server to ask, as `ip:port`. By default those of the system. */
  readonly server: string | undefined
}

/**
 * Returns the `host:port` of each SRV record, or none if the name server says that there is no record. Rejects if it gives no answer.
 *
 * Priorities and weights do not count, because a node must try all seeds before it bootstraps a cluster.
 */
export const lookUpSrv = async ({ name, server }: SrvName, signal: AbortSignal): Promise<readonly string[]> => {
  const resolver = new Resolver({ timeout: 1000, tries: 2 })
  if (server !== undefined) resolver.setServers([server])
  signal.addEventListener('abort', () => resolver.cancel())
  const records = await orNone(resolver.resolveSrv(name))
  const targets = records.map(({ name: host, port }) => ({ host, port })).filter(isDialable)
  // The transport resolves a host name when it needs one. But it asks the system, which does not know the names of another server.
  if (server === undefined) return targets.map(formatAddress)
  const addresses = await Promise.all(targets.map((target) => addressesOf(target, resolver)))
  return addresses.flat().map(formatAddress)
}

const addressesOf = async ({ host, port }: Address, resolver: Resolver): Promise<readonly Address[]> => {
  const ipv4 = await orNone(resolver.resolve4(host))
  const ips = ipv4.length > 0 ? ipv4 : await orNone(resolver.resolve6(host))
  return ips.map((ip) => ({ host: ip, port }))
}

const orNone = <T>(query: Promise<readonly T[]>): Promise<readonly T[]> =>
  query.catch((error: unknown) => {
    const { code } = error as NodeJS.ErrnoException
    if (code === NOTFOUND || code === NODATA) return []
    throw error
  })
