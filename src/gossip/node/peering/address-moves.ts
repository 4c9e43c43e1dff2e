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
import { externalHosts } from './local-address.js'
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
  /** The machine's addresses when it last had the advertised one. */
  let known: readonly string[] = []
  const isNew = (host: string): boolean => !known.includes(host)
  /** The addresses that the node has advertised so far. */
  const used = new Set<string>()
  const isNewOrUsed = (host: string): boolean => isNew(host) || used.has(host)

  /**
   * A node keeps its original address for as long as the machine has it. Otherwise, it uses the address from which the
   * OS would reach its peers. Being the only address left isn't enough: during an outage, that may be Docker's bridge.
   */
  const nextHost$ = (host: string): Observable<string | undefined> => {
    const hosts = externalHosts(bound).filter(hasSameVersion)
    const only = onlyOf(hosts)
    const isHeld = hosts.includes(host)
    used.add(host)
    if (isHeld) known = hosts
    if (isHeld && (host === original || host === only)) return EMPTY

    const isRemote = (peer: string): boolean => !isLoopback(peer) && !hosts.includes(peer) && peer !== host
    const peers = peerHosts(driver).filter(hasSameVersion).filter(isRemote)
    if (only !== undefined && (isNew(only) || peers.length === 0)) return of(only)
    // During an outage, the default route is no reason to switch to one of several addresses that we've never needed.
    const candidates = isHeld || only !== undefined ? hosts : hosts.filter(isNewOrUsed)
    if (candidates.length === 0 || peers.length === 0) return EMPTY
    return from(sourceAddressesFor(peers)).pipe(
      filter((sources) => !sources.includes(host)),
      map((sources) => onlyOf(candidates.filter((candidate) => sources.includes(candidate)))),
    )
  }

  const reportError$ = (cause: unknown): Observable<never> => {
    driver.report({ kind: 'transport', message: `keeping the current address for now: ${messageOf(cause)}` })
    return EMPTY
  }
  return merge(interval(addressCheckMs, scheduler), unanswered$.pipe(auditTime(promptCheckMs, scheduler))).pipe(
    startWith(undefined), // the first check fills `known`
    exhaustMap(() => defer(() => nextHost$(current().host)).pipe(catchError(reportError$))),
    filter((host) => host !== undefined),
    map((host) => Object.freeze({ host, port: bound.port })),
  )
}

/** The hosts of the live peers or, if an outage has made them all fail, of the failed ones. */
const peerHosts = ({ node }: Driver): readonly string[] => {
  if (node === undefined) return []
  const { live, failed } = node.peers
  return [...new Set(Array.from(live.size > 0 ? live : failed, ({ address }) => address.host))]
}

const onlyOf = (hosts: readonly string[]): string | undefined => (hosts.length === 1 ? hosts[0] : undefined)
