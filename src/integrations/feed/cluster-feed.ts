import {
  auditTime,
  concatAll,
  defer,
  filter,
  interval,
  map,
  merge,
  type Observable,
  of,
  type SchedulerLike,
  switchMap,
  takeUntil,
} from 'rxjs'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import type { Gossip } from '../../api/types.js'
import { checkFeed } from './checks.js'
import { type MapFeedOptions, mapsPart } from './maps.js'
import { membersPart, type Source } from './members.js'
import { type ClusterFeedMessage, keepAliveMs } from './message.js'
import { pages$ } from './pages.js'
import type { FeedPart } from './part.js'
import { type PresenceFeedOptions, presencePart$ } from './presence.js'

/** What one browser may see. A feed contains only what you name here. A part that is missing or `undefined` sends nothing. */
export interface ClusterFeedOptions<V extends object, M = unknown> {
  /** Sends the members with their addresses and events, and their values under these keys, or with `'all'` under all keys. */
  readonly keys?: readonly (keyof V & string)[] | 'all' | undefined
  /** Sends shared maps, under the names that the browser uses. */
  readonly maps?: Readonly<Record<string, MapFeedOptions>> | undefined
  /** Sends the lists of presence topics. */
  readonly presence?: PresenceFeedOptions<M> | undefined
  /**
   * The status of the node at which the feed completes. At `'draining'`, browsers move to another server, and their requests do not
   * keep the HTTP server from closing.
   *
   * @defaultValue `'draining'`
   */
  readonly endsAt?: 'draining' | 'stopped' | undefined
}

/** Changes are collected for this long, so that a busy cluster causes about ten messages per second. */
const collectMs = 100

/**
 * The cluster as a stream of JSON messages for one browser: first a snapshot, then only the keys that change. Each value is the one
 * that the server reads, after its schema. A bigint becomes a string, and a `Set` or `Map` an array.
 *
 * Cold: each subscriber gets a snapshot of its own. `grapevine-rx/angular` reads the feed as server-sent events. The subscriber
 * and the functions in the options run in the `AsyncLocalStorage` context of the subscription.
 *
 * @throws `ConfigError` for an unknown option, and for a filter that is missing, is async or has the wrong type;
 *   `UnknownKeyError` for a key that is reserved or not in the schema.
 * @see docs/guides/browsers.md
 * @example
 * const feed$ = clusterFeed(gossip, {
 *   maps: { flags: { from: flags, keys: ['beta'] } },
 *   presence: { from: presence, url: request.url, allow: (room) => user.rooms.includes(room), select: 'all' },
 * })
 */
export function clusterFeed<V extends object, M = unknown>(
  gossip: Gossip<V, object>,
  options: ClusterFeedOptions<V, M>,
): Observable<ClusterFeedMessage> {
  checkFeed(gossip, options)
  const { keys, maps, presence, endsAt = 'draining' } = options
  const { scheduler } = gossip.namespace('feed')
  const end$ = gossip.status$.pipe(filter(({ kind }) => kind === endsAt || kind === 'stopped'))
  return defer(() => (presence === undefined ? of(undefined) : presencePart$(presence)))
    .pipe(
      switchMap((presencePart) => {
        const parts = [
          keys && membersPart(gossip as Source<V>, keys === 'all' ? undefined : keys),
          maps && mapsPart(maps),
          presencePart,
        ]
        return messagesOf$(
          parts.filter((part) => part !== undefined),
          scheduler,
        )
      }),
      takeUntil(end$),
    )
    .pipe(inContextOfSubscriber())
}

const messagesOf$ = (parts: readonly FeedPart[], scheduler: SchedulerLike): Observable<ClusterFeedMessage> => {
  const take$ = (kind: ClusterFeedMessage['kind']): Observable<ClusterFeedMessage> =>
    defer(() => {
      const shares = parts.map((part) => part.take())
      const lists = shares.flatMap((share) => Object.entries(share))
      const head = Object.fromEntries(lists.filter(([name, list]) => name !== 'changed' && list.length > 0))
      return pages$(
        { kind, ...head },
        shares.flatMap(({ changed }) => changed),
        scheduler,
      )
    })
  const changes$ = take$('changes').pipe(filter((message) => Object.keys(message).length > 1))
  return merge(
    merge(...parts.map((part) => part.changes$)).pipe(
      auditTime(collectMs, scheduler),
      map(() => changes$),
    ),
    interval(keepAliveMs, scheduler).pipe(map(() => of({ kind: 'changes' as const }))),
    of(take$('all')), // last, so that no change falls between the snapshot and the subscriptions
  ).pipe(inContextOfSubscriber(), concatAll())
}
