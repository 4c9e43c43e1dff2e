import { Observable } from 'rxjs'
import { internalsOf } from '../node/internals.js'
import type { Gossip } from '../node/contract/types.js'
import { aFunction, anObject, anything, checkOptions, checkValue, where } from '../../lib/arguments.js'
import { checkKeysOrFamilies, isFamily } from '../../lib/key-family.js'
import { Feed } from './feed.js'
import { allOr, checkMaps, followMap, isSynchronous, type MapFeedOptions } from './maps.js'
import { followMembers } from './members.js'
import type { ClusterFeedMessage } from './message.js'
import { allowedTopics$, followTopic, type PresenceFeedOptions } from './presence.js'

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

/** A feed that begins when `start$` emits its only value. */
export function feedAfter<V extends object, M>(
  start$: Observable<unknown>,
  gossip: Gossip<V, object>,
  options: ClusterFeedOptions<V, M>,
): Observable<ClusterFeedMessage> {
  checkFeed(gossip, options)
  const { keys, maps = {}, presence, endsAt = 'draining' } = options
  return new Observable((subscriber) => {
    const feed = new Feed(gossip, subscriber)
    const open = (topics: readonly string[]): void =>
      feed.open(() => {
        if (keys !== undefined) followMembers(internalsOf(gossip), keys, feed)
        for (const [name, map] of Object.entries(maps)) followMap(name, map, feed)
        if (presence !== undefined) for (const topic of topics) followTopic(topic, presence, feed)
      })
    feed.watch(gossip.statusDetails$, ({ status }) => {
      if (status === endsAt || status === 'stopped') subscriber.complete()
    })
    feed.watch(start$, () => {
      if (presence === undefined) open([])
      else feed.watch(allowedTopics$(presence, feed.backlog), open)
    })
  })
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
