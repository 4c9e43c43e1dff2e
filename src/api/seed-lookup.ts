import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  map,
  merge,
  type Observable,
  of,
  repeat,
  startWith,
  switchMap,
  takeUntil,
  timer,
} from 'rxjs'
import { type Address, formatAddress, type SeedAddress } from '../core/lib/address.js'
import { isLoopback, isWildcard } from '../lib/hosts.js'
import { canonicalIp } from '../network/transport/ip.js'
import type { Transport } from '../network/transport/transport.js'
import { isOfThisMachine, type Place } from './local-address.js'
import { joiningIntervalMs, listsOf, type SeedSourceContext } from './seed-source.js'

/** The IP addresses of host names. A name without an entry stands for itself. */
type Resolved = ReadonlyMap<string, readonly string[]>

/** Replaces names by their IP addresses, and marks the addresses of this node and of this machine. */
export const describeSeeds = (
  seeds: readonly SeedAddress[],
  { advertised, bound }: Place,
  resolved: Resolved = new Map(),
): readonly SeedAddress[] => {
  const hostsOf = (name: string): readonly string[] => ofFamily(resolved.get(name) ?? [name], bound).map(canonicalIp)
  const advertisedHosts = [advertised.host, ...hostsOf(advertised.host)]
  const isOwn = (host: string, port: number): boolean =>
    (port === advertised.port && advertisedHosts.includes(host)) ||
    (port === bound.port && (isWildcard(bound.host) ? isOfThisMachine(host) : host === canonicalIp(bound.host)))
  return seeds.flatMap((seed) => {
    const name = resolved.has(seed.host) && !isLoopback(seed.host) ? seed.host : undefined
    return hostsOf(seed.host).map((host, _, hosts) => {
      // One machine may have an address of each IP version.
      const isOneOfSeveral = name !== undefined && hosts.some((other) => other !== host && isIP(other) === isIP(host))
      const isLocal = isLoopback(host) || advertisedHosts.includes(host)
      return { ...seed, host, name, isOneOfSeveral, isOwn: isOwn(host, seed.port), isLocal }
    })
  })
}

/** A name may list each node with both IP versions. One is enough, and this node may be unable to use the other. */
const ofFamily = (hosts: readonly string[], bound: Address): readonly string[] => {
  const same = hosts.filter((host) => isIP(host) === isIP(bound.host))
  return same.length > 0 && bound.host !== '::' ? same : hosts
}

/** What the seeds of a running node depend on. */
export interface SeedContext extends Place, SeedSourceContext {
  readonly transport: Pick<Transport, 'resolve'>
  /** Emits when the node has joined, also to later subscribers. */
  readonly joined$: Observable<unknown>
}

/**
 * Each new list of seeds for a running node.
 *
 * Until it has joined, the node gets every address of every name: it must not bootstrap a cluster while one of them is untried. Afterwards it
 * gets the names, and each attempt takes one of their addresses at random.
 */
export function seedLists(context: SeedContext): Observable<readonly SeedAddress[]> {
  const { config, joined$, advertised } = context
  // It outlasts a list. Otherwise each new list would hide the node's own address, and restart its wait before a bootstrap.
  const resolved = new Map<string, readonly string[]>()
  return (config.seedSource === undefined ? of(config.seeds) : listsOf(config.seedSource, context)).pipe(
    distinctUntilChanged(isDeepStrictEqual, (seeds) => new Set(seeds.map(formatAddress))),
    switchMap((seeds) => {
      const hosts =
        seeds.length === 0 || config.settings.isObserver ? [] : [advertised, ...seeds].map(({ host }) => host)
      const whileJoining$ = lookUp(hosts, context).pipe(
        map(([host, ips]) => (ips.length === 0 ? resolved.delete(host) : resolved.set(host, ips))),
        startWith(undefined),
        map(() => describeSeeds(seeds, context, resolved)),
        takeUntil(joined$),
      )
      return concat(whileJoining$, of(describeSeeds(seeds, context)))
    }),
    distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)),
  )
}

/** Looks the names up again and again. A lookup that fails emits nothing; the transport reports that when it dials. */
function lookUp(
  hosts: readonly string[],
  { transport, scheduler }: SeedContext,
): Observable<readonly [host: string, ips: readonly string[]]> {
  const names = [...new Set(hosts)].filter((host) => isIP(host) === 0)
  return merge(
    ...names.map((host) =>
      defer(() => transport.resolve?.(host) ?? EMPTY).pipe(
        catchError(() => EMPTY),
        repeat({ delay: () => timer(joiningIntervalMs, scheduler) }),
        map((ips) => [host, [...ips].sort()] as const),
      ),
    ),
  )
}
