import { distinctUntilChanged, EMPTY, map, type Observable, repeat, retry, switchMap, tap, timer } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { Sighting } from '../protocol/steps.js'
import { nameOf, type Process, shardOf } from '../protocol/teams.js'

const rewatchMs = 1000

/**
 * The confirmed states of an entity, from each of its owners in turn. Each owner begins with a confirmed read, so its first state is
 * never older than the last one of its predecessor.
 */
export const statesOf$ = (
  id: string,
  { placement, messages, scheduler, reports }: EntitiesContext,
): Observable<unknown> => {
  const shard = shardOf(id)
  const pause = { delay: () => timer(rewatchMs, scheduler) }
  const watch$ = (owner: Process): Observable<Sighting> =>
    messages.stream$(nameOf(owner), 'watch', id).pipe(retry(pause), repeat(pause))
  return placement.ownerOf$(shard).pipe(
    switchMap((owner) => (owner === undefined ? EMPTY : watch$(owner))),
    tap(({ branch }) => reports.noteBranch(shard, branch)),
    map(({ text }) => text),
    distinctUntilChanged(),
    map((text): unknown => JSON.parse(text)),
  )
}
