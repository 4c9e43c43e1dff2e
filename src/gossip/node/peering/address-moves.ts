// Follows the machine to a new address, for a node that auto-detects the address it advertises.
import { isIP } from 'node:net'
import {
  auditTime,
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  from,
  interval,
  map,
  merge,
  type Observable,
  of,
  startWith,
} from 'rxjs'
import type { Address } from '../../../lib/pure/address.js'
import { isLoopback } from '../../../lib/hosts.js'
import { messageOf } from '../../../lib/show.js'
import type { Driver } from '../runtime/driver.js'
import { externalHosts, hostsNear } from './local-address.js'
import { sourceAddressesFor } from './routes.js'

/**
 * How often to check that the machine still has the auto-detected address. A new DHCP lease or switching networks can
 * change it.
 */
const addressCheckMs = 5000
const promptCheckMs = 100

/**
 * Emits the new address whenever an auto-detected address changes.
 *
 * Listing the interfaces is too expensive to do every second, so we poll slowly. We also check when a probe goes
 * unanswered, since that can be the first sign that our address has changed.
 */
export const addressMoves$ = (
  current: () => Address,
  bound: Address,
  unanswered$: Observable<unknown>,
  { config, report, environment: { scheduler } }: Driver,
): Observable<Address> => {
  const original = current().host
  const hasSameVersion = (host: string): boolean => isIP(host) === isIP(original)
  const seeds = config.seeds.map(({ host }) => host)
  const isLocalCluster = seeds.length > 0 && seeds.every(isLoopback)
  // These must never change. Nodes that followed the routes to each other could keep each other on the wrong network.
  const landmarks = [...new Set([...seeds.filter(hasSameVersion), original])]
  const advertised = new Set<string>()
  /** The machine's addresses at the last check that found the advertised one among them. */
  let lastAvailable: readonly string[] = []

  /** Emits the address to advertise: the original one, or else the one that the route to a landmark starts from. */
  const bestHost$ = (host: string): Observable<string | undefined> => {
    const available = externalHosts(bound).filter(hasSameVersion)
    advertised.add(host)
    const unused = lastAvailable.filter((ip) => !advertised.has(ip))
    if (available.includes(host)) lastAvailable = available
    if (available.includes(original)) return of(original)

    // An outage leaves us with addresses that we've never needed, such as Docker's bridge or a public address.
    const near = hostsNear(landmarks)
    const candidates = available.filter((ip) => isLocalCluster || !unused.includes(ip) || near.includes(ip))
    if (available.length === 1 && candidates.length === 1) return from(candidates)
    return from(sourceAddressesFor(landmarks)).pipe(map((sources) => sources.find((ip) => candidates.includes(ip))))
  }

  const reportError$ = (cause: unknown): Observable<never> => {
    report({ kind: 'transport', message: `keeping the current address for now: ${messageOf(cause)}` })
    return EMPTY
  }
  return merge(interval(addressCheckMs, scheduler), unanswered$.pipe(auditTime(promptCheckMs, scheduler))).pipe(
    startWith(undefined), // the first check fills `lastAvailable`
    exhaustMap(() => defer(() => bestHost$(current().host)).pipe(catchError(reportError$))),
    filter((host): host is string => host !== undefined && host !== current().host),
    map((host) => Object.freeze({ host, port: bound.port })),
  )
}
