import { concat, concatMap, defer, interval, type Observable, of, type SchedulerLike, takeWhile } from 'rxjs'
import { entriesPerTurn } from '../../core/state/tuning.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import type { ClusterFeedMessage } from './message.js'
import { type ChangedMap, serializable } from './part.js'

/** A message ends with the value that reaches this size, and so does the work of one turn. */
const pageBytes = 256 * 1024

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
    let page = {
      head,
      keyCount: 0,
      bytes: 0,
      drafts: new Map(maps.map((map) => [map, draftOf(map.name, map.isWhole)])),
    }
    const takePage = (): ClusterFeedMessage => {
      const message = { ...page.head }
      for (const [{ reader }, draft] of page.drafts) message[reader.list] = [...(message[reader.list] ?? []), draft]
      page = { head: { kind: 'changes' }, keyCount: 0, bytes: 0, drafts: new Map() }
      return message
    }
    const unread = keysOf(maps)
    /** Returns the pages that have become full. The last one follows when no key is left. */
    const readSlice = (): ClusterFeedMessage[] => {
      const pages: ClusterFeedMessage[] = []
      for (let count = 0, sliceBytes = 0; count < entriesPerTurn && sliceBytes < pageBytes; count++) {
        const next = unread.next()
        if (next.done === true) return [...pages, takePage()]
        const [map, key] = next.value
        const value = map.reader.get(map.name, key)
        if (value === undefined && map.keys === undefined) continue
        if (page.keyCount === entriesPerTurn || page.bytes >= pageBytes) pages.push({ ...takePage(), hasMore: true })
        const draft = page.drafts.get(map) ?? draftOf(map.name, false)
        const pair: [string, unknown] = [key, serializable(value)]
        if (value === undefined) draft.deleted.push(key)
        else draft.set.push(pair)
        page.drafts.set(map, draft)
        const bytes = Buffer.byteLength(JSON.stringify(pair))
        page.keyCount += 1
        page.bytes += bytes
        sliceBytes += bytes
      }
      return pages
    }
    return concat(of(0), interval(0, scheduler)).pipe(
      inContextOfSubscriber(),
      concatMap(readSlice),
      takeWhile(({ hasMore }) => hasMore === true, true),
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
