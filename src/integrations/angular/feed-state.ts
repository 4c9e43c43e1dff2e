import { type Json, jsonEqual } from '../../core/lib/json.js'
import { type ClusterFeedMessage, feedVersion, type MapChanges, type MemberView } from '../../feed/message.js'
import { SortedMap } from '../../lib/sorted-map.js'

type Maps = SortedMap<SortedMap<unknown>>
const noMaps: Maps = SortedMap.empty()

/** What a browser knows after some messages of a feed. A part that a message does not change stays the same object. */
export type FeedState = Readonly<typeof emptyState>

export const emptyState = {
  members: SortedMap.empty<MemberView>(),
  values: noMaps,
  maps: noMaps,
  presence: noMaps,
  refusedTopics: [] as readonly string[],
}

/** Why this browser cannot read the feed that begins with this message. `undefined` if it can. */
export const versionError = ({ format }: ClusterFeedMessage): Error | undefined => {
  if (format === feedVersion) return undefined
  const theirs = format === undefined ? 'no version' : `version ${format}`
  return new Error(
    `the server has ${theirs} of the format "feed", but this page reads only version ${feedVersion}: reload the page`,
  )
}

/** The state after a message. Nothing is copied, so the time depends on the size of the message. */
export const applyMessage = (known: FeedState, message: ClusterFeedMessage): FeedState => {
  const state = message.kind === 'all' ? emptyState : known
  let { members } = state
  for (const member of message.members ?? []) members = members.with(member.name, member)
  for (const name of message.forgotten ?? []) members = members.without(name)
  return {
    members,
    values: applyChanges(state.values, message.values),
    maps: applyChanges(state.maps, message.maps),
    presence: applyChanges(state.presence, message.presence, known.presence),
    refusedTopics: message.refusedTopics ?? state.refusedTopics,
  }
}

/** @param known The maps to which changes apply that are not whole. */
const applyChanges = (before: Maps, changes: readonly MapChanges[] = [], known = before): Maps =>
  changes.reduce((maps, { name, isWhole, set, deleted }) => {
    let map = (isWhole ? undefined : known.get(name)) ?? SortedMap.empty()
    for (const [key, value] of set) map = map.with(key, value)
    for (const key of deleted) map = map.without(key)
    return map.size === 0 ? maps.without(name) : maps.with(name, map)
  }, before)

/** A change of one value of a member. Testing `key` and `kind` narrows the value. A feed reports an expired value as `deleted`. */
export type FeedUpdate<V extends object = Record<string, unknown>> = {
  [K in keyof V & string]: { readonly peer: string; readonly key: K; readonly previous: V[K] | undefined } & (
    { readonly kind: 'set'; readonly value: V[K] } | { readonly kind: 'deleted'; readonly value: undefined }
  )
}[keyof V & string]

/** The values of members that differ between two states. It compares by content, because a reconnect sends all values again. */
export function* updatesBetween(before: FeedState, after: FeedState): Generator<FeedUpdate> {
  for (const peer of changedKeys(before.values, after.values)) {
    const oldValues = before.values.get(peer) ?? SortedMap.empty()
    const newValues = after.values.get(peer) ?? SortedMap.empty()
    for (const key of changedKeys(oldValues, newValues)) {
      const previous = oldValues.get(key)
      const value = newValues.get(key)
      if (value === undefined) yield { kind: 'deleted', peer, key, value, previous }
      else if (previous === undefined || !jsonEqual(value as Json, previous as Json))
        yield { kind: 'set', peer, key, value, previous }
    }
  }
}

const changedKeys = <V>(before: SortedMap<V>, after: SortedMap<V>): string[] =>
  [...new Set([...before.keys(), ...after.keys()])].filter((key) => before.get(key) !== after.get(key))
