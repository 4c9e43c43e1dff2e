// Decides which address a node should advertise. `address-moves.ts` gathers the facts and acts on the decision.
import { BlockList, isIPv4 } from 'node:net'
import { addressesOf, type Link } from './local-address.js'

/** What a node knows when it checks its address. All the addresses have the same IP version. */
export interface AddressFacts {
  /** The address that we advertised at startup, or its correction by `correctedHost$`. */
  readonly original: string
  /** The address that we're advertising now. */
  readonly current: string
  /** The seeds' IP addresses at startup, followed by `original`. They tell us where the cluster's network is. */
  readonly landmarks: readonly string[]
  /** Whether all the seeds are on loopback, in which case our peers can reach any of the machine's addresses. */
  readonly isLocalCluster: boolean
  /** The machine's addresses, with their subnets. */
  readonly links: readonly Link[]
  /** The machine's addresses at the first check. */
  readonly atStart: readonly string[]
  /** The machine's addresses at the last check that found the advertised one among them. */
  readonly lastAvailable: readonly string[]
}

export type HostPlan =
  | { readonly kind: 'use'; readonly host: string }
  /** Use the first candidate that a route to a landmark starts from. If there's none, keep the current address. */
  | { readonly kind: 'follow-routes'; readonly candidates: readonly string[] }

/**
 * Chooses the original address whenever the machine has it. Otherwise, rules out the addresses that an outage would
 * leave us with, such as Docker's bridge or a public address, and lets the routes decide among the rest.
 */
export const planHost = (facts: AddressFacts): HostPlan => {
  const { original, current, landmarks, isLocalCluster, links, atStart, lastAvailable } = facts
  const available = addressesOf(links)
  if (available.includes(original)) return { kind: 'use', host: original }

  const near = addressesOf(links.filter((link) => subnetHasAny(link, landmarks)))
  // A spare is an address on some other network, which we didn't need while the advertised one worked.
  const isSpare = (host: string): boolean =>
    !isLocalCluster && host !== current && lastAvailable.includes(host) && !near.includes(host)
  const [only] = available
  if (only !== undefined && available.length === 1 && !isSpare(only)) return { kind: 'use', host: only }

  // A spare that appeared after startup may still be the replacement: a new prefix or network can arrive long before
  // the old one goes away, and an address can arrive before its routes.
  return { kind: 'follow-routes', candidates: available.filter((host) => !isSpare(host) || !atStart.includes(host)) }
}

const subnetHasAny = ({ address, cidr }: Link, ips: readonly string[]): boolean => {
  if (!cidr) return false
  const family = isIPv4(address) ? 'ipv4' : 'ipv6'
  const subnet = new BlockList()
  subnet.addSubnet(address, Number(cidr.split('/')[1]), family)
  return ips.some((ip) => subnet.check(ip, family))
}
