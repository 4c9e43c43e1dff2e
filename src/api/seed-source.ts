import { isLeft } from 'fp-ts/lib/Either.js'
import {
  defer,
  filter,
  isObservable,
  map,
  Observable,
  repeat,
  retry,
  type SchedulerLike,
  tap,
  throwError,
  throwIfEmpty,
  timeout,
  timer,
} from 'rxjs'
import type { Diagnostic } from '../core/state/events.js'
import type { Address, SeedAddress } from '../core/lib/address.js'
import { reasonOf } from '../lib/show.js'
import { lookUpSrv } from '../lib/srv.js'
import { refuseLoopbackOnNetwork } from './checks.js'
import { parseSeeds, type SeedSource } from './options/addresses.js'
import type { Config } from './options/config.js'

/** How often a joining node asks for seeds and for their addresses. Service discovery shows a new instance late. */
export const joiningIntervalMs = 1000

/** A member needs seeds only to find nodes that its peers do not know, so it asks rarely. */
const joinedIntervalMs = 30_000

const answerTimeoutMs = 10_000

/** What a source of seeds needs of its node. */
export interface SeedSourceContext {
  readonly config: Config
  readonly advertised: Address
  readonly scheduler: SchedulerLike
  readonly hasJoined: () => boolean
  readonly report: (diagnostic: Diagnostic) => void
}

/**
 * The usable lists of a source of seeds. It never errors: the node reports each problem, keeps its last list, and asks again.
 *
 * An empty list does not replace an earlier one, because a registry that has restarted knows nobody for a while. As the first list
 * it counts, so that `bootstrap` lets a node bootstrap a cluster that is registered only when it is ready.
 */
export function listsOf(seedSource: SeedSource, context: SeedSourceContext): Observable<readonly SeedAddress[]> {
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
    map(usable),
    filter((seeds) => seeds !== undefined),
    tap(() => (hasList = true)),
  )
}

const nameOf = (seedSource: SeedSource): string => {
  if (isObservable(seedSource)) return 'the stream of "seeds"'
  return typeof seedSource === 'function' ? 'the function "seeds"' : `the SRV lookup of ${seedSource.name}`
}

const validated = (answer: unknown, { config, advertised }: SeedSourceContext): readonly SeedAddress[] => {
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
function guarded(lists$: Observable<unknown>, { report }: SeedSourceContext): Observable<unknown> {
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
