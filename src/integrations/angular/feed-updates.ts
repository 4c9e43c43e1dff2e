import { mergeMap, type Observable, pairwise, startWith } from 'rxjs'
import { SortedMap } from '../../lib/sorted-map.js'
import type { GoneUpdate, Update } from '../../lib/update.js'
import { emptyState, type FeedState, type Write } from './feed-state.js'

type AnyUpdate = Update<Record<string, unknown>>

/** The values of the first state, and then the differences between each state and the next. So a fold always equals the last state. */
export const updatesOf$ = (states$: Observable<FeedState>): Observable<AnyUpdate> =>
  states$.pipe(
    startWith(emptyState),
    pairwise(),
    mergeMap(([before, after], index) => {
      const updates = changedKeys(before.writes, after.writes).flatMap((peer) => updatesOfPeer(peer, before, after))
      return index === 0 ? updates.map(asInitial) : updates
    }),
  )

const asInitial = (update: AnyUpdate): AnyUpdate => (update.kind === 'set' ? { ...update, isInitial: true } : update)

/** As on a node, the values of a process that is gone end first, and the other updates follow in the order of their versions. */
const updatesOfPeer = (peer: string, before: FeedState, after: FeedState): AnyUpdate[] => {
  const oldWrites = before.writes.get(peer) ?? SortedMap.empty()
  const newWrites = after.writes.get(peer) ?? SortedMap.empty()
  const generation = after.members.get(peer)?.generation
  const isSameProcess = generation === before.members.get(peer)?.generation
  const reason = generation === undefined ? 'forgotten' : 'restarted'
  const losses: AnyUpdate[] = []
  const changes: AnyUpdate[] = []
  for (const key of changedKeys(oldWrites, newWrites)) {
    const old = oldWrites.get(key)
    const write = newWrites.get(key)
    if (old && !isSameProcess) losses.push({ ...deletionOf(old), kind: 'expired', reason })
    if (write) changes.push({ ...write, kind: 'set', previous: isSameProcess ? old?.value : undefined })
    else if (old && isSameProcess) changes.push({ ...deletionOf(old), ...after.ends.get(peer)?.get(key) })
  }
  return [...losses, ...changes.sort((one, other) => one.version - other.version)]
}

/** All that a browser knows of a value that is missing after a reconnect. */
const deletionOf = (write: Write): GoneUpdate<string, unknown> => ({
  ...write,
  kind: 'deleted',
  value: undefined,
  previous: write.value,
  expiresAt: undefined,
})

const changedKeys = <V>(before: SortedMap<V>, after: SortedMap<V>): string[] =>
  [...new Set([...before.keys(), ...after.keys()])].filter((key) => before.get(key) !== after.get(key))
