import { isIP, isIPv4, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { auditTime, interval, merge, mergeMap, type Observable, type SchedulerLike } from 'rxjs'
import type { Diagnostic } from '../core/state/events.js'
import { isLoopback, isWildcard } from '../lib/hosts.js'
import type { Config } from './options/config.js'
import type { Address } from '../core/lib/address.js'
import { BindError, ConfigError } from '../lib/errors.js'
import { messageOf } from '../lib/show.js'

/** The two addresses of a node. */
export interface Place {
  readonly advertised: Address
  readonly bound: Address
}

/** Where other nodes reach a node that is bound to `bound`. Frozen, because applications get it. */
export const advertisedAddress = ({ advertise }: Config, bound: Address): Address =>
  Object.freeze({ host: advertise?.host ?? reachedHost(bound), port: advertise?.port ?? bound.port })

/** Whether a node found its address by itself: it listens on every interface, and no option names an address. */
export const isDiscovered = ({ advertise }: Config, bound: Address): boolean =>
  advertise === undefined && isWildcard(bound.host)

/** The machine's new address, if it has lost the one in `current` and has exactly one other. */
export const movedHost = (current: Address, bound: Address): string | undefined => {
  const external = externalHosts(bound)
  return external.length === 1 && external[0] !== current.host ? external[0] : undefined
}

/** How often a node checks that the machine still has the discovered address. A new DHCP lease or another network changes it. */
const addressCheckMs = 5000
const promptCheckMs = 100

/**
 * Each new address of a node that has discovered its own.
 *
 * Listing the interfaces costs too much CPU to do it every second. After a move, the first unanswered probe prompts the check.
 */
export const addressMoves$ = (
  current: () => Address,
  bound: Address,
  { unanswered$, report }: { readonly unanswered$: Observable<void>; readonly report: (found: Diagnostic) => void },
  scheduler: SchedulerLike,
): Observable<Address> =>
  merge(interval(addressCheckMs, scheduler), unanswered$.pipe(auditTime(promptCheckMs, scheduler))).pipe(
    mergeMap(() => {
      try {
        const host = movedHost(current(), bound)
        return host === undefined ? [] : [Object.freeze({ host, port: bound.port })]
      } catch (cause) {
        report({ kind: 'transport', message: `the node keeps its address for now: ${messageOf(cause)}` })
        return []
      }
    }),
  )

/** Whether a host is an address of this machine. A node that is bound to every interface listens there. */
export const isOfThisMachine = (host: string): boolean => {
  if (isLoopback(host)) return true
  if (isIP(host) === 0) return false
  try {
    return Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === host))
  } catch {
    return false // no file descriptor is left; a joining node asks again with its next lookup
  }
}

const reachedHost = (bound: Address): string => {
  if (!isWildcard(bound.host)) return bound.host
  const external = externalHosts(bound)
  const [only] = external
  if (external.length === 1 && only !== undefined) return only
  const found = external.length === 0 ? 'none' : external.join(', ')
  throw new ConfigError(
    `bound to every interface (${bound.host}), and this machine's external addresses are: ${found}; ` +
      'choose one with the option "advertise"',
  )
}

/** The machine's external IPv4 addresses. If it has none and the node listens on IPv6, too: its global IPv6 addresses. */
const externalHosts = (bound: Address): string[] => {
  const external = Object.values(listInterfaces()).flatMap((addresses) =>
    (addresses ?? []).filter(({ internal }) => !internal).map(({ address }) => address),
  )
  const ofIPv4 = external.filter((address) => isIPv4(address))
  return ofIPv4.length > 0 || !bound.host.includes(':') ? ofIPv4 : external.filter(isGlobalIPv6)
}

/** Throws a `BindError` if the system call fails, as it does while the process has no file descriptor left. */
const listInterfaces = (): ReturnType<typeof networkInterfaces> => {
  try {
    return networkInterfaces()
  } catch (cause) {
    const advice = 'check the limit of open files, or set "advertise"'
    throw new BindError(`cannot list the addresses of this machine (${messageOf(cause)}); ${advice}`, { cause })
  }
}

/** Link-local addresses (fe80::/10) mean nothing without the name of an interface. */
const isGlobalIPv6 = (address: string): boolean => isIPv6(address) && !/^fe[89ab]/i.test(address)
