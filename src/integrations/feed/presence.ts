import { types } from 'node:util'
import { filter, forkJoin, map, merge, type Observable, type ObservableInput, of, take, tap } from 'rxjs'
import type { PresenceList } from '../../lib/presence-list.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { topicParameter } from './message.js'
import { ChangedKeys, type FeedPart, serializable } from './part.js'

/** The part of a change of presence that a feed reads. */
interface Change<M> {
  readonly kind: 'joined' | 'updated' | 'left'
  readonly id: string
  readonly meta: M
  readonly previous?: M
}

/** Presence in a feed. The browser asks for topics, and the server decides. */
export interface PresenceFeedOptions<M> {
  /** The result of `createPresence`. */
  readonly from: {
    list(topic: string): PresenceList<M>
    list$(topic: string): Observable<unknown>
    changes$(topic: string, options: { readonly skipCurrent: boolean }): Observable<Change<M>>
  }
  /** The URL of the browser's request, such as `request.url`. Each query parameter `topic` asks for one topic; at most 100 count. */
  readonly url: string | undefined
  /** Whether this browser may see a topic. Called once for each requested topic. If it throws or rejects, the feed errors. */
  readonly allow: (topic: string) => boolean | PromiseLike<boolean>
  /**
   * The JSON that this browser sees of an entry's metadata, or `'all'` for the whole metadata. `undefined` from the function hides the
   * entry. It must be synchronous, and the same arguments must always give the same result.
   */
  readonly select: 'all' | ((meta: M, entry: { readonly topic: string; readonly id: string }) => unknown)
}

/** Bounds the work that one request causes, such as database queries in `allow`. */
const maxTopics = 100

/** The lists of the requested topics that `allow` permits. Emits at once, unless `allow` returns a promise. */
export const presencePart$ = <M>(options: PresenceFeedOptions<M>): Observable<FeedPart> => {
  const query = /\?(.*)/.exec(options.url ?? '')?.[1]
  const requested = [...new Set(new URLSearchParams(query).getAll(topicParameter))]
  const answers = requested.slice(0, maxTopics).map((topic): ObservableInput<unknown> => {
    const answer = options.allow(topic)
    return typeof answer === 'boolean' ? of(answer) : Promise.resolve(answer)
  })
  return (answers.length === 0 ? of([]) : forkJoin(answers)).pipe(
    map((results) => {
      // Only `true` allows: JavaScript may return any object, such as the record of a ban.
      const allowed = requested.filter((_, i) => results[i] === true)
      const refused = requested.filter((_, i) => results[i] !== true)
      return presencePart(options, allowed, refused)
    }),
  )
}

const presencePart = <M>(
  options: PresenceFeedOptions<M>,
  topics: readonly string[],
  refusedTopics: string[],
): FeedPart => {
  const { from } = options
  const select = (meta: M, entry: { topic: string; id: string }): unknown => {
    const visible = options.select === 'all' ? meta : options.select(meta, entry)
    return types.isPromise(visible) ? undefined : visible
  }
  const get = (topic: string, id: string): readonly unknown[] | undefined => {
    const metas = from.list(topic).get(id) ?? []
    const visible = metas.map((meta) => select(meta, { topic, id })).filter((meta) => meta !== undefined)
    return visible.length > 0 ? visible : undefined
  }
  function* keys(topic: string): Generator<string> {
    for (const { id } of from.list(topic)) yield id
  }
  const changed = new ChangedKeys({ list: 'presence', keys, get }, topics)

  /** A message about any other change would tell the browser of a hidden id, or of activity in a hidden field. */
  const isVisible = (topic: string, { kind, id, meta, previous }: Change<M>): boolean => {
    const before = kind === 'updated' ? select(previous as M, { topic, id }) : undefined
    return JSON.stringify(serializable(before)) !== JSON.stringify(serializable(select(meta, { topic, id })))
  }
  const changesOf$ = (topic: string): Observable<unknown> =>
    from.changes$(topic, { skipCurrent: true }).pipe(
      inContextOfSubscriber(),
      filter((change) => isVisible(topic, change)),
      tap(({ id }) => changed.add(topic, id)),
    )
  // The lists of a new server are incomplete until `list$` emits. They must not replace what the browser has from its last server.
  const complete = new Set<string>()
  const completionOf$ = (topic: string): Observable<unknown> =>
    from.list$(topic).pipe(
      take(1),
      tap(() => {
        complete.add(topic)
        changed.addWhole(topic)
      }),
    )
  return {
    changes$: merge(...topics.map(changesOf$), ...topics.map(completionOf$)),
    take: () => ({
      changed: changed.take().map((list) => ({ ...list, isWhole: list.isWhole && complete.has(list.name) })),
      refusedTopics: refusedTopics.splice(0),
    }),
  }
}
