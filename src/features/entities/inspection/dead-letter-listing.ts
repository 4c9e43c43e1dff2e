/** Lists dead letters for the command line and the dashboard. */
import { exhaustMap, map, type Observable, takeWhile } from 'rxjs'
import type { Gossip } from '../../../gossip/index.js'
import { serveObservers$ } from '../../common/observers.js'
import type { DeadLetter, DeadLetters } from '../dead-letter-types.js'
import type { EntityError } from '../errors.js'
import { deadLetterService, type DeadLetterSummary, type SummaryPage } from './dead-letter-summary.js'

export const pageSize = 100

/** Yields at least one page, and never throws. */
export async function* summaryPages(listed: AsyncIterable<DeadLetter>): AsyncGenerator<SummaryPage, undefined> {
  let letters: DeadLetterSummary[] = []
  try {
    for await (const letter of listed) {
      if (letters.length === pageSize) {
        yield { letters, hasMore: true }
        letters = []
      }
      letters.push(summaryOf(letter))
    }
    yield { letters, hasMore: false }
  } catch (error) {
    // The message may quote an error of the database.
    yield { error: `the node cannot read the dead letters (${(error as EntityError).code}); see its diagnostics` }
  }
}

const summaryOf = ({ key, id, event, kind, reason, attempts, atMs }: DeadLetter): DeadLetterSummary => {
  const source = event === undefined ? 'timer' : 'event'
  return { key, id, source, kind, reason, attempts, atMs }
}

/** Answers observers while it has a subscriber. Each request gets the next page. */
export const serveDeadLetters$ = (gossip: Gossip, type: string, deadLetters: DeadLetters): Observable<never> =>
  serveObservers$(gossip, deadLetterService(type), (requests$) => {
    const pages = summaryPages(deadLetters.list())
    return requests$.pipe(
      exhaustMap(() => pages.next()),
      takeWhile(({ done }) => done !== true),
      map(({ value: page }) => JSON.stringify(page)),
    )
  })
