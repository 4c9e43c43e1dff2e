import { isLeft } from 'fp-ts/lib/Either.js'
import { map, type Observable, throwIfEmpty } from 'rxjs'
import { messageOf } from '../lib/show.js'
import { otherSeeds, refuseLoopbackOnNetwork } from './checks.js'
import { parseSeeds } from './options/addresses.js'
import type { Config } from './options/config.js'
import type { Diagnostic } from '../core/events.js'
import type { Running } from './running.js'

/**
 * Gives a running node each list of seeds that the application emits. An invalid list and a failed stream are reported, and leave the
 * seeds as they are. Returns the function that unsubscribes.
 */
export const followSeeds = (
  lists$: Observable<unknown>,
  config: Config,
  running: Running,
  report: (diagnostic: Diagnostic) => void,
): (() => void) => {
  const fail = (message: string): void => report({ kind: 'seeds', message })
  const parsed$ = lists$.pipe(
    map(parseSeeds),
    throwIfEmpty(() => new Error('it completed without a list')),
  )
  const subscription = parsed$.subscribe({
    next: (parsed) => {
      if (isLeft(parsed)) return fail(`${parsed.left}; the node ignores this list`)
      const changed = { ...config, seeds: parsed.right }
      const { address } = running.node
      try {
        refuseLoopbackOnNetwork(changed, address)
      } catch (cause) {
        return fail(messageOf(cause))
      }
      running.replaceSeeds(otherSeeds(changed, address))
    },
    error: (cause: unknown) =>
      fail(`the stream of "seeds" failed, so the node gets no further seeds: ${messageOf(cause)}`),
  })
  return () => {
    try {
      subscription.unsubscribe()
    } catch (cause) {
      fail(`the teardown of the stream of "seeds" threw: ${messageOf(cause)}`)
    }
  }
}
