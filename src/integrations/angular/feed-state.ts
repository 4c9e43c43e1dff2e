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
