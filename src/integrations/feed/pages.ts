import { concat, concatMap, defer, type Observable, of, type SchedulerLike } from 'rxjs'
import { entriesPerTurn } from '../../core/state/tuning.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { slices$ } from '../../lib/slices.js'
import type { ClusterFeedMessage } from './message.js'
import { type ChangedMap, serializable } from './part.js'

/**
 * Reads the maps in slices, and emits them in messages of at most a thousand keys. The first message has the head and names all maps,
 * and each later one adds keys to them. Hidden keys do not count, so the messages do not tell how many there are.
 */
export const pages$ = (
  head: ClusterFeedMessage,
  maps: readonly ChangedMap[],
  scheduler: SchedulerLike,
): Observable<ClusterFeedMessage> =>
  defer(() => {
    let page = { head, keyCount: 0, drafts: new Map(maps.map((map) => [map, draftOf(map.name, map.isWhole)])) }
    const takePage = (): ClusterFeedMessage => {
      const message = { ...page.head }
      for (const [{ reader }, draft] of page.drafts) message[reader.list] = [...(message[reader.list] ?? []), draft]
      page = { head: { kind: 'changes' }, keyCount: 0, drafts: new Map() }
      return message
    }
    /** Returns the page that had no room for the key. */
    const add = ([map, key]: readonly [ChangedMap, string]): ClusterFeedMessage[] => {
      const value = map.reader.get(map.name, key)
      if (value === undefined && map.keys === undefined) return []
      const full = page.keyCount === entriesPerTurn ? [{ ...takePage(), hasMore: true }] : []
      const draft = page.drafts.get(map) ?? draftOf(map.name, false)
      if (value === undefined) draft.deleted.push(key)
      else draft.set.push([key, serializable(value)])
      page.drafts.set(map, draft)
      page.keyCount += 1
      return full
    }
    const fullPages$ = slices$(keysOf(maps), scheduler).pipe(
      inContextOfSubscriber(),
      concatMap((keys) => keys.flatMap(add)),
    )
    return concat(
      fullPages$,
      defer(() => of(takePage())),
    )
  })

const draftOf = (name: string, isWhole: boolean) => ({
  name,
  isWhole,
  set: [] as [string, unknown][],
  deleted: [] as string[],
})

function* keysOf(maps: readonly ChangedMap[]): Generator<readonly [ChangedMap, string]> {
  for (const map of maps) for (const key of map.keys ?? map.reader.keys(map.name)) yield [map, key]
}
