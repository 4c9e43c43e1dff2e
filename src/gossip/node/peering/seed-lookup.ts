import { NODATA, NOTFOUND, Resolver } from 'node:dns/promises'
import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  identity,
  isObservable,
  map,
  merge,
  Observable,
  of,
  repeat,
  retry,
  type SchedulerLike,
  skip,
  startWith,
  switchMap,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
  timeout,
  timer,
} from 'rxjs'
import { type Address, formatAddress, isDialable, type SeedAddress } from '../../../lib/pure/address.js'
import { handle } from '../../../lib/pure/operators.js'
import { reasonOf } from '../../../lib/show.js'
import type { Driver } from '../runtime/driver.js'
import { withSafeTeardown$ } from '../../../lib/safe-teardown.js'
import { describeSeeds, type Place, refuseLoopbackOnNetwork } from './local-address.js'
import { isSeedRegistry, type SeedSource, type SrvName, validSeeds } from '../options/addresses.js'
import type { SeedRegistry } from '../options/options.js'
import type { Gossip } from '../contract/types.js'

/** How often a joining node asks for seeds and for their addresses. Service discovery shows a new instance late. */
export const joiningIntervalMs = 1000

/** A member needs seeds only to find nodes that its peers do not know, so it asks rarely. */
const joinedIntervalMs = 30_000

const answerTimeoutMs = 10_000

export interface SeedContext {
  readonly gossip: Gossip
  readonly driver: Driver
  readonly place: Place
  /** Emits when the node has joined, also to later subscribers. */
  readonly joined$: Observable<unknown>
  /** The list by which the node has chosen its address. A hot Observable would not emit it again. */
  readonly firstList: unknown
  /** Stops the node after the error of a registry. */
  readonly stop: (cause: unknown) => void
}

/**
 * Gives a running node each new list of seeds.
 *
 * Until it has joined, the node gets every address of every name: it must not bootstrap a cluster while one of them is untried. Afterwards it
 * gets the names, and each attempt takes one of their addresses at random.
 */
export function followSeeds(context: SeedContext): void {
  const { driver, place, joined$ } = context
  const { config, environment } = driver
  // It outlasts a list. Otherwise each new list would hide the node's own address, and restart its wait before a bootstrap.
  const resolved = new Map<string, readonly string[] | undefined>()
  const lookUp$ = (host: string): Observable<unknown> =>
    defer(() => environment.transport.resolve?.(host) ?? EMPTY).pipe(
      tap({
        next: (ips) => {
          if (ips.length === 0) resolved.delete(host)
          else resolved.set(host, ips.toSorted())
        },
        // A failed lookup keeps the last addresses. Without any, it marks the name as unresolved.
        error: () => resolved.set(host, resolved.get(host)),
      }),
      catchError(() => of(undefined)),
      repeat({ delay: () => timer(joiningIntervalMs, environment.scheduler) }),
    )
  const lists$ = (config.seedSource === undefined ? of(config.seeds) : listsOf(config.seedSource, context)).pipe(
    distinctUntilChanged(isDeepStrictEqual, (seeds) => new Set(seeds.map(formatAddress))),
    switchMap((seeds) => {
      const addresses = seeds.length === 0 || config.settings.isObserver ? [] : [place.advertised, ...seeds]
      const names = [...new Set(addresses.map(({ host }) => host))].filter((host) => isIP(host) === 0)
      const whileJoining$ = merge(...names.map(lookUp$)).pipe(
        startWith(undefined),
        map(() => describeSeeds(seeds, place, resolved)),
        takeUntil(joined$),
      )
      return concat(whileJoining$, of(describeSeeds(seeds, place)))
    }),
    distinctUntilChanged((before, after) => isDeepStrictEqual(before, after)),
    skip(config.seedSource === undefined ? 1 : 0), // the node was created with the fixed seeds
  )
  driver.follow(lists$, (seeds) => driver.feed({ kind: 'seeds', seeds }))
}

/**
 * The usable lists of a source of seeds. It never errors: the node reports each problem, keeps its last list, and asks again.
 *
 * An empty list does not replace an earlier one, because a registry that has restarted knows nobody for a while. As the first list
 * it counts, so that `bootstrap` lets a node bootstrap a cluster that is registered only when it is ready.
 */
function listsOf(seedSource: SeedSource, context: SeedContext): Observable<readonly SeedAddress[]> {
  const { driver, place } = context
  const subject = nameOf(seedSource)
  let hasList = false
  const report = (problem: string): void => {
    const consequence = hasList ? 'the node keeps its last seeds' : 'the node waits for seeds'
    driver.report({ kind: 'seeds', message: `${subject} ${problem}; ${consequence}` })
  }
  const usable = (answer: unknown): readonly SeedAddress[] | undefined => {
    try {
      const listed = validSeeds(answer)
      const seeds = isSeedRegistry(seedSource) ? listed.map((seed) => ({ ...seed, isArbitrated: true })) : listed
      refuseLoopbackOnNetwork({ ...driver.config, seeds }, place.advertised)
      if (seeds.length === 0) report('lists no address')
      return seeds.length === 0 && hasList ? undefined : seeds
    } catch (cause) {
      report(`gave an invalid list: ${reasonOf(cause)}`)
      return undefined
    }
  }
  return answersOf(seedSource, context, report).pipe(
    handle((answer, emit) => {
      const seeds = usable(answer)
      if (seeds === undefined) return
      hasList = true
      emit(seeds)
    }),
  )
}

/** The unchecked lists of a source. */
function answersOf(
  seedSource: SeedSource,
  context: SeedContext,
  report: (problem: string) => void,
): Observable<unknown> {
  const { gossip, driver, firstList, stop } = context
  if (isSeedRegistry(seedSource))
    return seedSource.register$(gossip).pipe(
      tap({ error: stop }),
      catchError(() => EMPTY),
    )
  const { scheduler } = driver.environment
  const later = { delay: () => timer(driver.node?.hasJoined ? joinedIntervalMs : joiningIntervalMs, scheduler) }
  const answers$ = askSource$(seedSource, driver).pipe(
    isObservable(seedSource) ? identity : repeat(later),
    tap({ error: (cause: unknown) => report(`failed: ${reasonOf(cause)}`) }),
    retry(later),
  )
  return firstList === undefined ? answers$ : answers$.pipe(startWith(firstList))
}

/** Subscribes to an Observable, or asks any other source once. */
export function askSource$(seedSource: Exclude<SeedSource, SeedRegistry>, driver: Driver): Observable<unknown> {
  if (!isObservable(seedSource)) return answerOf(seedSource, driver.environment.scheduler)
  const reportTeardown = (cause: unknown): void =>
    driver.report({ kind: 'seeds', message: `the teardown of ${nameOf(seedSource)} threw: ${reasonOf(cause)}` })
  return withSafeTeardown$(seedSource, reportTeardown).pipe(
    throwIfEmpty(() => new Error('it completed without a list')),
  )
}

const nameOf = (seedSource: SeedSource): string => {
  if (isSeedRegistry(seedSource)) return 'the store of "seeds"'
  if (isObservable(seedSource)) return 'the stream of "seeds"'
  return typeof seedSource === 'function' ? 'the function "seeds"' : `the SRV lookup of ${seedSource.name}`
}

/** Asks the source once. The signal aborts when the node no longer waits for the answer. */
function answerOf(
  asked: Exclude<SeedSource, Observable<unknown> | SeedRegistry>,
  scheduler: SchedulerLike,
): Observable<unknown> {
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

/**
 * Returns the `host:port` of each SRV record, or none if the name server says that there is no record. Rejects if it gives no answer.
 *
 * Priorities and weights do not count, because a node must try all seeds before it bootstraps a cluster.
 */
export const lookUpSrv = async ({ name, server }: SrvName, signal: AbortSignal): Promise<readonly string[]> => {
  const resolver = new Resolver({ timeout: 1000, tries: 2 })
  if (server !== undefined) resolver.setServers([server])
  signal.addEventListener('abort', () => resolver.cancel())
  const records = await orNone(resolver.resolveSrv(name))
  const targets = records.map(({ name: host, port }) => ({ host, port })).filter(isDialable)
  // The transport resolves a host name when it needs one. But it asks the system, which does not know the names of another server.
  if (server === undefined) return targets.map(formatAddress)
  const addresses = await Promise.all(targets.map((target) => addressesOf(target, resolver)))
  return addresses.flat().map(formatAddress)
}

const addressesOf = async ({ host, port }: Address, resolver: Resolver): Promise<readonly Address[]> => {
  const ipv4 = await orNone(resolver.resolve4(host))
  const ips = ipv4.length > 0 ? ipv4 : await orNone(resolver.resolve6(host))
  return ips.map((ip) => ({ host: ip, port }))
}

const orNone = <T>(query: Promise<readonly T[]>): Promise<readonly T[]> =>
  query.catch((error: unknown) => {
    const { code } = error as NodeJS.ErrnoException
    if (code === NOTFOUND || code === NODATA) return []
    throw error
  })
