// Decides whether a node should advertise a different address. `address-moves.ts` gathers the facts and acts on them.
import { isLoopback } from '../../../lib/hosts.js'

/** What a node knows when it checks its address. All the lists use the IP version of the advertised address. */
export interface AddressFacts {
  /** The address that the node is advertising. */
  readonly current: string
  /** The address that it advertised at startup. */
  readonly original: string
  /** Every address that it has advertised so far. */
  readonly advertised: ReadonlySet<string>
  /** The machine's addresses. */
  readonly available: readonly string[]
  /** The machine's addresses at the last check that still found the advertised one among them. */
  readonly lastAvailable: readonly string[]
  /** The peers' IP addresses. */
  readonly peers: readonly string[]
}

export type MovePlan = { readonly kind: 'stay' } | { readonly kind: 'move'; readonly host: string } | RouteCheck

/** Leaves the decision to the OS: the node looks up its routes to `peers`, and passes them to `hostOnRoute`. */
interface RouteCheck {
  readonly kind: 'check-routes'
  readonly peers: readonly string[]
  /** The addresses that the node may move to. */
  readonly candidates: readonly string[]
}

/**
 * Decides what to do about the advertised address. A node keeps its original address for as long as the machine has
 * it. Otherwise, it follows the route to its peers. Being the only address left usually isn't enough, because during
 * an outage that may be Docker's bridge.
 */
export const planMove = (facts: AddressFacts): MovePlan => {
  const { current, original, advertised, available, lastAvailable } = facts
  const hasCurrent = available.includes(current)
  const only = onlyOf(available)
  if (hasCurrent && (current === original || current === only)) return { kind: 'stay' }

  // The route to a peer on this machine says nothing about the network.
  const peers = facts.peers.filter((peer) => !isLoopback(peer) && !available.includes(peer) && peer !== current)
  const isNew = (host: string): boolean => !lastAvailable.includes(host)
  if (only !== undefined && (isNew(only) || peers.length === 0)) return { kind: 'move', host: only }

  // If our address disappears and several others remain, the OS may just be falling back to its default route during
  // an outage. That's no reason to switch to an address that we've had all along and never needed.
  const mayBeFallback = !hasCurrent && only === undefined
  const candidates = mayBeFallback ? available.filter((host) => isNew(host) || advertised.has(host)) : available
  return candidates.length === 0 || peers.length === 0 ? { kind: 'stay' } : { kind: 'check-routes', peers, candidates }
}

/**
 * Returns the address to move to, given the source addresses of the routes to our peers. Returns `undefined` if a route
 * still uses the current address, or unless the routes use exactly one candidate.
 */
export const hostOnRoute = (
  current: string,
  candidates: readonly string[],
  sources: readonly string[],
): string | undefined =>
  sources.includes(current) ? undefined : onlyOf(candidates.filter((host) => sources.includes(host)))

const onlyOf = (hosts: readonly string[]): string | undefined => (hosts.length === 1 ? hosts[0] : undefined)
