// The options of a feed decide what a browser sees. So a mistake in them must throw, and never widen the feed.
import { types } from 'node:util'
import { isObservable } from 'rxjs'
import type { Gossip } from '../../api/types.js'
import { aFunction, anObject, anything, checkOptions, checkValue, type Rule, where } from '../../lib/arguments.js'
import type { MapFeedOptions } from './maps.js'

const isSynchronous = (test: unknown): boolean => typeof test === 'function' && !types.isAsyncFunction(test)
const allOr = (description: string, isValid: (value: unknown) => boolean): Rule =>
  where(`'all' or ${description}`, (value) => value === 'all' || isValid(value))

const feedRules = {
  keys: allOr('a list of keys', Array.isArray),
  maps: anObject,
  presence: anObject,
  endsAt: where(`'draining' or 'stopped'`, (kind) => kind === 'draining' || kind === 'stopped'),
}
const aMap = where('{ from: map, keys }, with a result of createSharedMap', (options) =>
  isObservable((options as Partial<MapFeedOptions> | undefined)?.from?.changes$),
)
const mapKeys = allOr('a list of keys or a synchronous test', (keys) => Array.isArray(keys) || isSynchronous(keys))

interface Unchecked {
  readonly keys?: unknown
  readonly maps?: Readonly<Record<string, MapFeedOptions>> | undefined
  readonly presence?: { readonly from: unknown; readonly url: unknown; allow: unknown; select: unknown } | undefined
}

/** Throws a `ConfigError` for invalid options of `clusterFeed`, and an `UnknownKeyError` for a key that cannot have a value. */
export const checkFeed = (gossip: Gossip, options: Unchecked): void => {
  checkOptions('clusterFeed', options, feedRules)
  const { keys, maps, presence } = options
  if (Array.isArray(keys)) for (const key of keys) gossip.get(key as string)
  checkMaps(maps)
  if (presence === undefined) return
  checkOptions('option "presence"', presence, { from: anything, url: anything, allow: anything, select: anything })
  checkValue('option "presence.allow"', presence.allow, aFunction)
  checkValue('option "presence.select"', presence.select, allOr('a synchronous function', isSynchronous))
}

/** Like `checkFeed`, for the option `maps`, which the inspector has, too. */
export const checkMaps = (maps: Unchecked['maps'] = {}): void => {
  for (const [name, map] of Object.entries(maps)) {
    checkValue(`option "maps.${name}"`, map, aMap)
    checkOptions(`option "maps.${name}"`, map, { from: anything, keys: anything })
    checkValue(`option "maps.${name}.keys"`, map.keys, mapKeys)
    if (typeof map.keys === 'object') for (const key of map.keys) map.from.get(key as never)
  }
}
