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
import { messageOf } from '../../../lib/show.js'
import type { Driver } from '../runtime/driver.js'
import { externalHosts } from './local-address.js'
import { type AddressFacts, hostOnRoute, planMove } from './next-host.js'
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
  driver: Driver,
): Observable<Address> => {
  const { scheduler } = driver.environment
  const original = current().host
  const hasSameVersion = (host: string): boolean => isIP(host) === isIP(original)
  const advertised = new Set<string>()
  let lastAvailable: readonly string[] = []

  /** Reads the machine's addresses, and updates the history that later checks rely on. */
  const gatherFacts = (): AddressFacts => {
    const { host } = current()
    const available = externalHosts(bound).filter(hasSameVersion)
    advertised.add(host)
    if (available.includes(host)) lastAvailable = available
    const peers = peerHosts(driver).filter(hasSameVersion)
    return { current: host, original, advertised, available, lastAvailable, peers }
  }

  const reportError$ = (cause: unknown): Observable<never> => {
    driver.report({ kind: 'transport', message: `keeping the current address for now: ${messageOf(cause)}` })
    return EMPTY
  }
  return merge(interval(addressCheckMs, scheduler), unanswered$.pipe(auditTime(promptCheckMs, scheduler))).pipe(
    startWith(undefined), // the first check fills `lastAvailable`
    exhaustMap(() => defer(() => nextHost$(gatherFacts())).pipe(catchError(reportError$))),
    filter((host) => host !== undefined),
    map((host) => Object.freeze({ host, port: bound.port })),
  )
}

/** Emits the address to move to, if there is one, and completes. */
const nextHost$ = (facts: AddressFacts): Observable<string | undefined> => {
  const plan = planMove(facts)
  if (plan.kind === 'stay') return EMPTY
  if (plan.kind === 'move') return of(plan.host)
  const sources$ = from(sourceAddressesFor(plan.peers))
  return sources$.pipe(map((sources) => hostOnRoute(facts.current, plan.candidates, sources)))
}

/** Returns the live peers' hosts. If no peer is alive, as after a long outage, returns the failed peers' hosts. */
const peerHosts = ({ node }: Driver): readonly string[] => {
  if (node === undefined) return []
  const { live, failed } = node.peers
  return [...new Set(Array.from(live.size > 0 ? live : failed, ({ address }) => address.host))]
}
