import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { isLeft } from 'fp-ts/lib/Either.js'
import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  isObservable,
  map,
  merge,
  Observable,
  of,
  repeat,
  retry,
  type SchedulerLike,
  startWith,
  switchMap,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
  timeout,
  timer,
} from 'rxjs'
import { type Address, formatAddress, type SeedAddress } from '../core/lib/address.js'
import { filterMap } from '../core/lib/operators.js'
import type { Diagnostic } from '../core/state/events.js'
import { isLoopback, isWildcard } from '../lib/hosts.js'
import { reasonOf } from '../lib/show.js'
import { lookUpSrv } from '../lib/srv.js'
import { canonicalIp } from '../network/transport/ip.js'
import type { Transport } from '../network/transport/transport.js'
import { refuseLoopbackOnNetwork } from './checks.js'
import { isOfThisMachine, type Place } from './local-address.js'
import { parseSeeds, type SeedSource } from './options/addresses.js'
import type { Config } from './options/config.js'

/** How often a joining node asks for seeds and for their addresses. Service discovery shows a new instance late. */
const joiningIntervalMs = 1000

/** A member needs seeds only to find nodes that its peers do not know, so it asks rarely. */
const joinedIntervalMs = 30_000

const answerTimeoutMs = 10_000

/** The IP addresses of host names, or `undefined` if each lookup has failed. A name without addresses stands for itself. */
type Resolved = ReadonlyMap<string, readonly string[] | undefined>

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
    const isUnresolved = resolved.has(seed.host) && resolved.get(seed.host) === undefined
    const name = resolved.has(seed.host) && !isUnresolved && !isLoopback(seed.host) ? seed.host : undefined
    return hostsOf(seed.host).map((host, _, hosts) => {
      // One machine may have an address of each IP version.
      const isOneOfSeveral = name !== undefined && hosts.some((other) => other !== host && isIP(other) === isIP(host))
      const isLocal = isLoopback(host) || advertisedHosts.includes(host)
      return { ...seed, host, name, isOneOfSeveral, isUnresolved, isOwn: isOwn(host, seed.port), isLocal }
    })
  })
}

/** A name may list each node with both IP versions. One is enough, and this node may be unable to use the other. */
const ofFamily = (hosts: readonly string[], bound: Address): readonly string[] => {
  const same = hosts.filter((host) => isIP(host) === isIP(bound.host))
  return same.length > 0 && bound.host !== '::' ? same : hosts
}

/** What the seeds of a running node depend on. */
export interface SeedContext extends Place {
  readonly config: Config
  readonly scheduler: SchedulerLike
  readonly hasJoined: () => boolean
  readonly report: (diagnostic: Diagnostic) => void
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
  const resolved = new Map<string, readonly string[] | undefined>()
  return (config.seedSource === undefined ? of(config.seeds) : listsOf(config.seedSource, context)).pipe(
    distinctUntilChanged(isDeepStrictEqual, (seeds) => new Set(seeds.map(formatAddress))),
    switchMap((seeds) => {
      const hosts =
        seeds.length === 0 || config.settings.isObserver ? [] : [advertised, ...seeds].map(({ host }) => host)
      const whileJoining$ = lookUp(hosts, context).pipe(
        map(([host, ips]) =>
          ips?.length === 0 ? resolved.delete(host) : resolved.set(host, ips ?? resolved.get(host)),
        ),
        startWith(undefined),
        map(() => describeSeeds(seeds, context, resolved)),
        takeUntil(joined$),
      )
      return concat(whileJoining$, of(describeSeeds(seeds, context)))
    }),
    distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)),
  )
}

/** Looks the names up again and again. A lookup that fails gives `undefined`. */
function lookUp(
  hosts: readonly string[],
  { transport, scheduler }: SeedContext,
): Observable<readonly [host: string, ips: readonly string[] | undefined]> {
  const names = [...new Set(hosts)].filter((host) => isIP(host) === 0)
  return merge(
    ...names.map((host) =>
      defer(() => transport.resolve?.(host) ?? EMPTY).pipe(
        map((ips) => [host, [...ips].sort()] as const),
        catchError(() => of([host, undefined] as const)),
        repeat({ delay: () => timer(joiningIntervalMs, scheduler) }),
      ),
    ),
  )
}

/**
 * The usable lists of a source of seeds. It never errors: the node reports each problem, keeps its last list, and asks again.
 *
 * An empty list does not replace an earlier one, because a registry that has restarted knows nobody for a while. As the first list
 * it counts, so that `bootstrap` lets a node bootstrap a cluster that is registered only when it is ready.
 */
function listsOf(seedSource: SeedSource, context: SeedContext): Observable<readonly SeedAddress[]> {
  const { scheduler, hasJoined } = context
  const subject = nameOf(seedSource)
  let hasList = false
  const report = (problem: string): void => {
    const consequence = hasList ? 'the node keeps its last seeds' : 'the node waits for seeds'
    context.report({ kind: 'seeds', message: `${subject} ${problem}; ${consequence}` })
  }
  const later = { delay: () => timer(hasJoined() ? joinedIntervalMs : joiningIntervalMs, scheduler) }
  const answers$ = isObservable(seedSource)
    ? guarded(seedSource, context).pipe(throwIfEmpty(() => new Error('it completed without a list')))
    : answerOf(seedSource, scheduler).pipe(repeat(later))
  const usable = (answer: unknown): readonly SeedAddress[] | undefined => {
    try {
      const seeds = validated(answer, context)
      if (seeds.length === 0) report('lists no address')
      return seeds.length === 0 && hasList ? undefined : seeds
    } catch (cause) {
      report(`gave an invalid list: ${reasonOf(cause)}`)
      return undefined
    }
  }
  return answers$.pipe(
    tap({ error: (cause: unknown) => report(`failed: ${reasonOf(cause)}`) }),
    retry(later),
    filterMap(usable),
    tap(() => (hasList = true)),
  )
}

const nameOf = (seedSource: SeedSource): string => {
  if (isObservable(seedSource)) return 'the stream of "seeds"'
  return typeof seedSource === 'function' ? 'the function "seeds"' : `the SRV lookup of ${seedSource.name}`
}

const validated = (answer: unknown, { config, advertised }: SeedContext): readonly SeedAddress[] => {
  const parsed = parseSeeds(answer)
  if (isLeft(parsed)) throw new Error(parsed.left)
  refuseLoopbackOnNetwork({ ...config, seeds: parsed.right }, advertised)
  return parsed.right
}

/** Asks the source once. The signal aborts when the node no longer waits for the answer. */
function answerOf(asked: Exclude<SeedSource, Observable<unknown>>, scheduler: SchedulerLike): Observable<unknown> {
  const ask = typeof asked === 'function' ? asked : (signal: AbortSignal) => lookUpSrv(asked, signal)
  const noAnswer$ = throwError(() => new Error(`no answer within ${answerTimeoutMs / 1000} s`))
  const answer$ = new Observable((subscriber) => {
    const waiting = new AbortController()
    // The function may also throw, or return no promise.
    defer(async () => await ask(waiting.signal)).subscribe(subscriber)
    return () => waiting.abort()
  })
  return answer$.pipe(timeout({ first: answerTimeoutMs, scheduler, with: () => noAnswer$ }))
}

/** Reports an error in the application's teardown, which would otherwise stop the node. */
function guarded(lists$: Observable<unknown>, { report }: SeedContext): Observable<unknown> {
  return new Observable((subscriber) => {
    // A subscriber of its own, so that the error arrives here.
    const subscription = lists$.subscribe({
      next: (list) => subscriber.next(list),
      error: (cause: unknown) => subscriber.error(cause),
      complete: () => subscriber.complete(),
    })
    return () => {
      try {
        subscription.unsubscribe()
      } catch (cause) {
        report({ kind: 'seeds', message: `the teardown of the stream of "seeds" threw: ${reasonOf(cause)}` })
      }
    }
  })
}
