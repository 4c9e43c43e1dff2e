// Corrects the address of a node that started before its network was up, when it only had one such as Docker's bridge.
import { isIP } from 'node:net'
import {
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  interval,
  map,
  type Observable,
  type SchedulerLike,
  startWith,
  switchMap,
  take,
} from 'rxjs'
import type { SeedAddress } from '../../../lib/pure/address.js'
import { isLoopback } from '../../../lib/hosts.js'
import { externalHosts, type Place } from './local-address.js'
import { sourceAddressesFor } from './routes.js'
import { joiningIntervalMs } from './seed-lookup.js'

/**
 * Waits for the first route to a seed, and emits that route's source address if it isn't the advertised one. A seed
 * list that names the advertised address confirms it, unless we wrote that entry ourselves.
 */
export const correctedHost$ = (
  seedLists$: Observable<readonly SeedAddress[]>,
  { advertised, bound }: Place,
  scheduler: SchedulerLike,
): Observable<string> => {
  const ipsOf = (seeds: readonly SeedAddress[]): string[] =>
    seeds
      .filter(({ isOwn, isArbitrated }) => !(isOwn === true && isArbitrated === true))
      .map(({ host }) => host)
      .filter((host) => isIP(host) === isIP(advertised.host) && !isLoopback(host))
  const routedHost = async (ips: readonly string[]): Promise<string | undefined> => {
    const sources = ips.includes(advertised.host) ? [advertised.host] : await sourceAddressesFor(ips)
    if (sources.includes(advertised.host)) return advertised.host
    return sources.find((source) => externalHosts(bound).includes(source))
  }
  // `addressMoves$` reports it if the machine's addresses can't be listed.
  const check$ = (ips: readonly string[]): Observable<string | undefined> =>
    defer(() => routedHost(ips)).pipe(catchError(() => EMPTY))
  return seedLists$.pipe(
    map(ipsOf),
    filter((ips) => ips.length > 0),
    switchMap((ips) =>
      interval(joiningIntervalMs, scheduler).pipe(
        startWith(0),
        exhaustMap(() => check$(ips)),
      ),
    ),
    filter((host) => host !== undefined),
    take(1),
    filter((host) => host !== advertised.host),
  )
}
