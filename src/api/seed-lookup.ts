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
import { formatAddress, type SeedAddress } from '../core/lib/address.js'
import { filterMap } from '../core/lib/operators.js'
import { reasonOf } from '../lib/show.js'
import { lookUpSrv } from '../lib/srv.js'
import { refuseLoopbackOnNetwork } from './checks.js'
import { type Driver, withSafeTeardown } from './driver.js'
import { describeSeeds, type Place } from './local-address.js'
import { parseSeeds, type SeedSource } from './options/addresses.js'
import type { Config } from './options/config.js'

/** How often a joining node asks for seeds and for their addresses. Service discovery shows a new instance late. */
const joiningIntervalMs = 1000

/** A member needs seeds only to find nodes that its peers do not know, so it asks rarely. */
const joinedIntervalMs = 30_000

const answerTimeoutMs = 10_000

/** What the seeds of a running node depend on. */
export interface SeedContext extends Place {
  readonly config: Config
  readonly driver: Driver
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
      const whileJoining$ = lookUp(hosts, context.driver.environment).pipe(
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
  { transport, scheduler }: Driver['environment'],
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
  const { driver } = context
  const { scheduler } = driver.environment
  const subject = nameOf(seedSource)
  let hasList = false
  const report = (problem: string): void => {
    const consequence = hasList ? 'the node keeps its last seeds' : 'the node waits for seeds'
    driver.report({ kind: 'seeds', message: `${subject} ${problem}; ${consequence}` })
  }
  const later = { delay: () => timer(driver.node?.hasJoined ? joinedIntervalMs : joiningIntervalMs, scheduler) }
  const reportTeardown = (cause: unknown): void =>
    driver.report({ kind: 'seeds', message: `the teardown of ${subject} threw: ${reasonOf(cause)}` })
  const answers$ = isObservable(seedSource)
    ? withSafeTeardown(seedSource, reportTeardown).pipe(throwIfEmpty(() => new Error('it completed without a list')))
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
