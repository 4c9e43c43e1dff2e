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
  tap,
} from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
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

/** How long the advertised address can be missing before we warn. A shorter gap is probably just an outage. */
const missingAddressMs = 30_000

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
  seedIpsAtStart: readonly string[] = [],
): Observable<Address> => {
  const original = current().host
  const hasSameVersion = (host: string): boolean => isIP(host) === isIP(original)
  const seeds = config.seeds.map(({ host }) => host)
  const isLocalCluster = seeds.length > 0 && seeds.every(isLoopback)
  // These must never change. Nodes that followed the routes to each other could keep each other on the wrong network.
  const landmarks = [...new Set([...seeds, ...seedIpsAtStart, original])].filter(hasSameVersion)
  const advertised = new Set<string>()
  /** The machine's addresses at the last check that found the advertised one among them. */
  let lastAvailable: readonly string[] = []
  /** The machine's addresses at the first check. */
  let atStart: readonly string[] | undefined
  let lastFoundMs = scheduler.now()

  const warnIfMissing = (host: string, available: readonly string[]): void => {
    if (available.length === 0 || scheduler.now() - lastFoundMs < missingAddressMs) return
    const message =
      `this machine no longer has the advertised address ${host}, and the node cannot tell whether to use ${available.join(' or ')}; ` +
      'if the address is gone for good, restart the node or set "advertise"'
    report({ kind: 'address-unreachable', message, address: formatAddress(current()) })
  }

  /** Emits the address to advertise: the original one, or else the one that the route to a landmark starts from. */
  const bestHost$ = (host: string): Observable<string | undefined> => {
    const available = externalHosts(bound).filter(hasSameVersion)
    atStart ??= available
    advertised.add(host)
    const unused = lastAvailable.filter((ip) => !advertised.has(ip))
    if (available.includes(host)) {
      lastAvailable = available
      lastFoundMs = scheduler.now()
    }
    if (available.includes(original)) return of(original)

    // An outage leaves us with addresses that we've never needed, such as Docker's bridge or a public address.
    const near = hostsNear(landmarks)
    const candidates = available.filter((ip) => isLocalCluster || !unused.includes(ip) || near.includes(ip))
    if (available.length === 1 && candidates.length === 1) return from(candidates)
    // A new prefix or network can appear long before the old one goes away, and an address can precede its routes.
    const routable = available.filter((ip) => candidates.includes(ip) || !atStart?.includes(ip))
    return from(sourceAddressesFor(landmarks)).pipe(
      map((sources) => sources.find((ip) => routable.includes(ip))),
      tap((routed) => routed === undefined && warnIfMissing(host, available)),
    )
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
