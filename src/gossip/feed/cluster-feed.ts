import {
  auditTime,
  concatAll,
  concatMap,
  defer,
  filter,
  interval,
  map,
  merge,
  type Observable,
  of,
  takeUntil,
} from 'rxjs'
import { internalsOf } from '../node/internals.js'
import type { Gossip } from '../node/contract/types.js'
import { aFunction, anObject, anything, checkOptions, checkValue, where } from '../../lib/arguments.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { checkKeysOrFamilies, isFamily } from '../../lib/key-family.js'
import { stackOf } from '../../lib/show.js'
import { Backlog } from './backlog.js'
import { allOr, checkMaps, type FilterGuard, followMap$, isSynchronous, type MapFeedOptions } from './maps.js'
import { followMembers$ } from './members.js'
import { type ClusterFeedMessage, keepAliveMs } from './message.js'
import { allowedTopics$, followTopic$, type PresenceFeedOptions } from './presence.js'

/** What one browser may see. A feed contains only what you name here. A part that is missing or `undefined` sends nothing. */
export interface ClusterFeedOptions<V extends object, M = unknown> {
  /**
   * Sends the members with their addresses and events, and their values under these keys, or with `'all'` under all keys. A final `*`
   * names a family, as in `'lease:*'`, so never end a key with text that a user has chosen.
   */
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
 * The cluster as a stream of JSON messages for one browser: a snapshot as soon as the node knows its members, then only the keys that
 * change. Each value is the one that the server reads, after its schema. An io-ts codec of the node encodes it again. In other values,
 * a bigint becomes a string, and a `Set` or `Map` an array.
 *
 * Cold: each subscriber gets a snapshot of its own. Serve it with `sendEvents`, and read it with `grapevine-rx/angular`. The subscriber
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
  // A snapshot replaces all that a browser knows.
  return feedAfter(gossip.membersKnown$, gossip, options)
}

/** A feed that begins when `start$` emits. */
export function feedAfter<V extends object, M>(
  start$: Observable<unknown>,
  gossip: Gossip<V, object>,
  options: ClusterFeedOptions<V, M>,
): Observable<ClusterFeedMessage> {
  checkFeed(gossip, options)
  const { keys, maps = {}, presence, endsAt = 'draining' } = options
  const end$ = gossip.status$.pipe(filter((status) => status === endsAt || status === 'stopped'))
  const feed$ = defer(() => {
    const backlog = new Backlog()
    const guard = filterGuardOf(gossip)
    return (presence === undefined ? of([]) : allowedTopics$(presence, backlog)).pipe(
      map((topics) => {
        const changes$ = merge(
          ...(keys === undefined ? [] : [followMembers$(internalsOf(gossip), keys, backlog, guard)]),
          ...Object.entries(maps).map(([name, map]) => followMap$(name, map, backlog, guard)),
          ...(presence === undefined ? [] : topics.map((topic) => followTopic$(topic, presence, backlog, guard))),
        )
        return messagesOf$(backlog, changes$, gossip)
      }),
      concatAll(),
    )
  })
  return start$
    .pipe(
      inContextOfSubscriber(),
      concatMap(() => feed$),
      takeUntil(end$),
    )
    .pipe(inContextOfSubscriber())
}

/** One user's entry must not end the feeds of others. A filter may throw for each entry, so a feed reports only its first error. */
const filterGuardOf = (gossip: Gossip): FilterGuard => {
  let hasReported = false
  return (runFilter) => {
    try {
      return runFilter()
    } catch (cause) {
      if (hasReported) return false
      hasReported = true
      const message = `a feed hides the entries for which a codec or its "select" or "keys" throws: ${stackOf(cause)}`
      gossip.namespace('feed').report({ kind: 'handler-failed', message })
      return false
    }
  }
}

/** The snapshot, and then the backlog after each emission of `changes$`. A message with several pages ends before the next begins. */
const messagesOf$ = (backlog: Backlog, changes$: Observable<unknown>, gossip: Gossip) => {
  const { scheduler } = gossip.namespace('feed')
  const changed$ = defer(() => backlog.take$('changes', scheduler)).pipe(filter((page) => Object.keys(page).length > 1))
  return merge(
    changes$.pipe(
      auditTime(collectMs, scheduler),
      map(() => changed$),
    ),
    interval(keepAliveMs, scheduler).pipe(map(() => of({ kind: 'changes' as const }))),
    of(defer(() => backlog.take$('all', scheduler))), // last, so that no change falls between the snapshot and the subscriptions
  ).pipe(inContextOfSubscriber(), concatAll())
}

const feedRules = {
  keys: allOr('a list of keys', (keys) => Array.isArray(keys) && keys.every((key) => typeof key === 'string')),
  maps: anObject,
  presence: anObject,
  endsAt: where(`'draining' or 'stopped'`, (kind) => kind === 'draining' || kind === 'stopped'),
}

/** The options decide what a browser sees. So a mistake in them must throw, and never widen the feed. */
const checkFeed = <V extends object, M>(gossip: Gossip, options: ClusterFeedOptions<V, M>): void => {
  checkOptions('clusterFeed', options, feedRules)
  const { keys, maps, presence } = options
  if (typeof keys === 'object') {
    checkKeysOrFamilies('option "keys"', keys)
    for (const name of keys) gossip.get(isFamily(name) ? name.slice(0, -1) : name)
  }
  checkMaps(maps)
  if (presence === undefined) return
  checkOptions('option "presence"', presence, { from: anything, url: anything, allow: anything, select: anything })
  checkValue('option "presence.allow"', presence.allow, aFunction)
  checkValue('option "presence.select"', presence.select, allOr('a synchronous function', isSynchronous))
}
