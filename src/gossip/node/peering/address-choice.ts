// How a node that listens on several addresses chooses the one to advertise: its seeds show which network the cluster uses.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIP, isIPv4 } from 'node:net'
import {
  catchError,
  defer,
  EMPTY,
  filter,
  from,
  map,
  mergeAll,
  mergeMap,
  type Observable,
  of,
  repeat,
  switchMap,
  take,
  throwError,
  timeout,
  timer,
  toArray,
} from 'rxjs'
import type { Address } from '../../../lib/pure/address.js'
import { canonicalIp } from '../../../lib/hosts.js'
import { reasonOf } from '../../../lib/show.js'
import type { Driver } from '../runtime/driver.js'
import { externalHosts, isDiscovered, noAddressError } from './local-address.js'
import { isSeedRegistry, validSeeds } from '../options/addresses.js'
import type { Config } from '../options/config.js'
import { askSource$, joiningIntervalMs } from './seed-lookup.js'
import type { Gossip } from '../contract/types.js'

/** A DNS cache may hide the first node of a cluster for 30 s. */
const seedsTimeoutMs = 45_000
/** Each lookup of a route takes a socket. */
const maxRouteLookups = 16

export interface AddressChoice {
  readonly host: string
  /** The answer that the source of seeds has given meanwhile. */
  readonly firstList: unknown
}

export const needsAddressChoice = (config: Config, bound: Address): boolean =>
  isDiscovered(config, bound) && externalHosts(bound).length > 1

/** Waits until a seed has an IP address, and emits the choice. Errors with a `ConfigError` that lists the candidates if there is none. */
export const chooseAddress$ = (gossip: Gossip, driver: Driver, bound: Address): Observable<AddressChoice> => {
  const { config, environment } = driver
  const { scheduler } = environment
  const candidates = externalHosts(bound)
  // An empty store stays empty until a node has chosen its address.
  const mayGrow = config.seedSource === undefined ? config.seeds.length > 0 : !isSeedRegistry(config.seedSource)
  const timeoutAdvice = `, or check "seeds", which gave no address within ${seedsTimeoutMs / 1000} s`
  return seedLists$(gossip, driver).pipe(
    switchMap(({ seeds, answer }) => seedIps$(seeds, driver).pipe(map((ips) => ({ ips, answer })))),
    repeat({ delay: () => timer(joiningIntervalMs, scheduler) }),
    filter(({ ips }) => ips.length > 0 || !mayGrow),
    take(1),
    timeout({
      first: seedsTimeoutMs,
      scheduler,
      with: () => throwError(() => noAddressError(bound, candidates, timeoutAdvice)),
    }),
    switchMap(async ({ ips, answer }) => {
      const host = await chooseHost(candidates, ips)
      if (host === undefined) throw noAddressError(bound, candidates)
      return { host, firstList: answer }
    }),
  )
}

/** Completes after a failure, which it reports. */
const seedLists$ = (gossip: Gossip, driver: Driver): Observable<{ seeds: readonly Address[]; answer?: unknown }> => {
  const { seeds, seedSource } = driver.config
  if (seedSource === undefined) return of({ seeds })
  if (isSeedRegistry(seedSource)) return seedSource.read$(gossip).pipe(map((list) => ({ seeds: validSeeds(list) })))
  return askSource$(seedSource, driver).pipe(
    map((answer) => ({ seeds: validSeeds(answer), answer })),
    catchError((cause: unknown) => {
      driver.report({
        kind: 'seeds',
        message: `the source of "seeds" failed: ${reasonOf(cause)}; the node waits for seeds`,
      })
      return EMPTY
    }),
  )
}

/** Emits the IP addresses of all seeds once. A name that DNS does not know has none. */
const seedIps$ = (seeds: readonly Address[], { environment: { transport } }: Driver): Observable<string[]> =>
  from(new Set(seeds.map(({ host }) => host))).pipe(
    mergeMap((host) =>
      isIP(host) === 0 ? defer(() => transport.resolve?.(host) ?? EMPTY).pipe(catchError(() => EMPTY)) : of([host]),
    ),
    mergeAll(),
    map(canonicalIp),
    toArray(),
  )

/** The candidate that the seeds name, or else the one that routes to them, or else the only one of their IP version. */
const chooseHost = async (candidates: readonly string[], seedIps: readonly string[]): Promise<string | undefined> => {
  const among = (ips: readonly unknown[]): string[] => candidates.filter((host) => ips.includes(host))
  return (
    onlyOf(among(seedIps)) ??
    onlyOf(among(await Promise.all(seedIps.slice(0, maxRouteLookups).map(sourceAddressFor)))) ??
    onlyOf(candidates.filter((host) => seedIps.some((ip) => isIP(ip) === isIP(host))))
  )
}

/** If the seeds use both IP versions, either works, and the node takes IPv4. */
const onlyOf = (hosts: readonly string[]): string | undefined => {
  const preferred = hosts.some(isIPv4) ? hosts.filter(isIPv4) : hosts
  return preferred.length === 1 ? preferred[0] : undefined
}

/** Asks the routing table from which address this machine reaches another. Connecting a UDP socket sends no packet. */
const sourceAddressFor = async (ip: string): Promise<string | undefined> => {
  const discardPort = 9
  const socket = createSocket(isIPv4(ip) ? 'udp4' : 'udp6')
  try {
    socket.connect(discardPort, ip)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    return undefined // there is no route
  } finally {
    socket.close()
  }
}
