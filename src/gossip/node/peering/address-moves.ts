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
import { addressesOf, externalHosts, externalLinks } from './local-address.js'
import { type AddressFacts, planHost } from './next-host.js'
import { sourceAddressesFor } from './routes.js'

/**
 * How often to check that the machine still has the auto-detected address. A new DHCP lease or switching networks can
 * change it.
 */
const addressCheckMs = 5000
const promptCheckMs = 100

/** How long the advertised address can be missing before we warn. A shorter absence is probably just an outage. */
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
  original = current().host,
): Observable<Address> => {
  const hasSameVersion = (host: string): boolean => isIP(host) === isIP(original)
  const seeds = config.seeds.map(({ host }) => host)
  const isLocalCluster = seeds.length > 0 && seeds.every(isLoopback)
  // These must never change. Nodes that followed the routes to each other could keep each other on the wrong network.
  const landmarks = [...new Set([...seeds, ...seedIpsAtStart, original])].filter(hasSameVersion)
  let atStart: readonly string[] | undefined
  let lastAvailable: readonly string[] = []
  /** When a check first failed to find the advertised address, or `undefined` if the last check found it. */
  let missingSinceMs: number | undefined

  /** Reads the machine's addresses, and updates the history that later checks rely on. */
  const gatherFacts = (): AddressFacts => {
    const { host } = current()
    const links = externalLinks(bound).filter(({ address }) => hasSameVersion(address))
    const available = addressesOf(links)
    atStart ??= available
    const facts = { original, current: host, landmarks, isLocalCluster, links, atStart, lastAvailable }
    if (available.includes(host)) {
      lastAvailable = available
      missingSinceMs = undefined
    } else missingSinceMs ??= scheduler.now()
    return facts
  }

  const warnIfMissing = (): void => {
    if (missingSinceMs === undefined || scheduler.now() - missingSinceMs < missingAddressMs) return
    const remaining = externalHosts(bound) // of either IP version
    if (remaining.length === 0) return
    const message =
      `this machine no longer has the advertised address ${current().host}, and the node cannot choose another (the machine still has ${remaining.join(', ')}); ` +
      'if the address is gone for good, restart the node or set "advertise"'
    report({ kind: 'address-unreachable', message, address: formatAddress(current()) })
  }

  const check$ = defer(() => bestHost$(gatherFacts())).pipe(tap((host) => host === undefined && warnIfMissing()))
  const reportError$ = (cause: unknown): Observable<never> => {
    report({ kind: 'transport', message: `keeping the current address for now: ${messageOf(cause)}` })
    return EMPTY
  }
  return merge(interval(addressCheckMs, scheduler), unanswered$.pipe(auditTime(promptCheckMs, scheduler))).pipe(
    startWith(undefined), // the first check fills `atStart` and `lastAvailable`
    exhaustMap(() => check$.pipe(catchError(reportError$))),
    filter((host): host is string => host !== undefined && host !== current().host),
    map((host) => Object.freeze({ host, port: bound.port })),
  )
}

/** Emits the address to advertise, or `undefined` if none of the machine's addresses will do. */
const bestHost$ = (facts: AddressFacts): Observable<string | undefined> => {
  const plan = planHost(facts)
  if (plan.kind === 'use') return of(plan.host)
  const sources$ = from(sourceAddressesFor(facts.landmarks))
  return sources$.pipe(map((sources) => sources.find((source) => plan.candidates.includes(source))))
}
