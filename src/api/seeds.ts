import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { isLeft } from 'fp-ts/lib/Either.js'
import {
  catchError,
  combineLatest,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  map,
  mergeMap,
  Observable,
  of,
  repeat,
  type SchedulerLike,
  startWith,
  switchMap,
  takeUntil,
  throwIfEmpty,
  timer,
} from 'rxjs'
import type { Diagnostic } from '../core/events.js'
import type { Address, SeedAddress } from '../core/lib/address.js'
import { isLoopback, isWildcard } from '../lib/hosts.js'
import { messageOf } from '../lib/show.js'
import { canonicalIp } from '../network/transport/ip.js'
import type { Transport } from '../network/transport/transport.js'
import { refuseLoopbackOnNetwork } from './checks.js'
import { isOfThisMachine } from './local-address.js'
import { parseSeeds } from './options/addresses.js'
import type { Config } from './options/config.js'

/** How often a joining node looks up the names of its seeds. */
const lookupIntervalMs = 1000

/** The two addresses of a node. */
export interface Place {
  readonly advertised: Address
  readonly bound: Address
}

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
    return hostsOf(seed.host).map((host) => {
      const isLocal = isLoopback(host) || advertisedHosts.includes(host)
      return { ...seed, host, name, isOwn: isOwn(host, seed.port), isLocal }
    })
  })
}

/** A name may list each node with both IP versions. One is enough, and this node may be unable to use the other. */
const ofFamily = (hosts: readonly string[], bound: Address): readonly string[] => {
  const same = hosts.filter((host) => isIP(host) === isIP(bound.host))
  return same.length > 0 && bound.host !== '::' ? same : hosts
}

/** What the seeds of a running node depend on. */
export interface SeedSources extends Place {
  readonly config: Config
  readonly transport: Pick<Transport, 'resolve'>
  readonly scheduler: SchedulerLike
  /** Emits when the node has joined, also to later subscribers. */
  readonly joined$: Observable<unknown>
  readonly report: (diagnostic: Diagnostic) => void
}

/**
 * Each new list of seeds for a running node.
 *
 * Until it has joined, the node gets every address of every name: it must not found a cluster while one of them is untried. Afterwards it
 * gets the names, and each attempt takes one of their addresses at random.
 */
export function seedLists(sources: SeedSources): Observable<readonly SeedAddress[]> {
  const { config, joined$, advertised } = sources
  return (config.seeds$ === undefined ? of(config.seeds) : validLists(config.seeds$, sources)).pipe(
    switchMap((seeds) => {
      const names =
        seeds.length === 0 || config.settings.isObserver ? [] : [advertised, ...seeds].map(({ host }) => host)
      const unresolved$ = of<Resolved>(new Map())
      return concat(unresolved$, lookUp(names, sources).pipe(takeUntil(joined$)), unresolved$).pipe(
        map((resolved) => describeSeeds(seeds, sources, resolved)),
      )
    }),
    distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)),
  )
}

/** Looks the names up again and again. A name keeps its last addresses while its lookups fail; the transport reports that when it dials. */
function lookUp(hosts: readonly string[], { transport, scheduler }: SeedSources): Observable<Resolved> {
  return combineLatest(
    [...new Set(hosts)]
      .filter((host) => isIP(host) === 0)
      .map((host) =>
        defer(() => transport.resolve?.(host) ?? EMPTY).pipe(
          catchError(() => EMPTY),
          repeat({ delay: () => timer(lookupIntervalMs, scheduler) }),
          map((addresses) => (addresses.length === 0 ? [] : [[host, [...addresses].sort()] as const])),
          startWith([]),
        ),
      ),
  ).pipe(map((entries) => new Map(entries.flat())))
}

/** The application's lists. An invalid list and a failed stream are reported, and leave the seeds as they are. */
function validLists(
  lists$: Observable<unknown>,
  { config, advertised, report }: SeedSources,
): Observable<readonly SeedAddress[]> {
  function fail(message: string): Observable<never> {
    report({ kind: 'seeds', message })
    return EMPTY
  }
  const guarded$ = new Observable((subscriber) => {
    // A subscriber of its own, so that an error in the application's teardown arrives here.
    const subscription = lists$.subscribe({
      next: (list) => subscriber.next(list),
      error: (cause: unknown) => subscriber.error(cause),
      complete: () => subscriber.complete(),
    })
    return () => {
      try {
        subscription.unsubscribe()
      } catch (cause) {
        report({ kind: 'seeds', message: `the teardown of the stream of "seeds" threw: ${messageOf(cause)}` })
      }
    }
  })
  return guarded$.pipe(
    map(parseSeeds),
    throwIfEmpty(() => new Error('it completed without a list')),
    mergeMap((parsed) => {
      if (isLeft(parsed)) return fail(`${parsed.left}; the node ignores this list`)
      try {
        refuseLoopbackOnNetwork({ ...config, seeds: parsed.right }, advertised)
        return of(parsed.right)
      } catch (cause) {
        return fail(messageOf(cause))
      }
    }),
    catchError((cause: unknown) =>
      fail(`the stream of "seeds" failed, so the node gets no further seeds: ${messageOf(cause)}`),
    ),
  )
}
