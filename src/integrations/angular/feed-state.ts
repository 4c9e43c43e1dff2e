import { type Json, jsonEqual } from '../../core/lib/json.js'
import { type ClusterFeedMessage, feedVersion, type MapChanges, type MemberView } from '../../feed/message.js'
import { SortedMap } from '../../lib/sorted-map.js'
import type { GoneUpdate, SetUpdate } from '../../lib/update.js'

/** By the name of a member, a shared map or a topic, and then by key. */
type Maps<V = unknown> = SortedMap<SortedMap<V>>
const noMaps = <V>(): Maps<V> => SortedMap.empty()

/** A current value of a member. */
export type Write = Pick<SetUpdate<string, unknown>, 'peer' | 'key' | 'value' | 'version' | 'expiresAt'>
type End = Pick<GoneUpdate<string, unknown>, 'kind' | 'version' | 'reason'>

/** What a browser knows after some messages of a feed. A part that a message does not change stays the same object. */
export type FeedState = Readonly<typeof emptyState>

export const emptyState = {
  members: SortedMap.empty<MemberView>(),
  values: noMaps(),
  /** The same values with their details. A write that a reconnect sends again stays the same object. */
  writes: noMaps<Write>(),
  /** How the values that have just gone have ended. */
  ends: noMaps<End>(),
  /** No value expires before this time, in Unix ms. */
  nextExpiryAt: Infinity,
  maps: noMaps(),
  presence: noMaps(),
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

/**
 * The state after a message. Nothing is copied, so the time depends on the size of the message.
 *
 * @param unfinished The state after the earlier pages of this message, if it has any.
 */
export const applyMessage = (
  shown: FeedState,
  message: ClusterFeedMessage,
  nowMs: number,
  unfinished?: FeedState,
): FeedState => {
  const known = unfinished ?? { ...shown, ends: emptyState.ends }
  const base = message.kind === 'all' ? emptyState : known
  let { members } = base
  for (const member of message.members ?? []) members = members.with(member.name, member)
  for (const name of message.forgotten ?? []) members = members.without(name)
  let state: FeedState = {
    ...base,
    members,
    values: applyChanges(base.values, message.values),
    maps: applyChanges(base.maps, message.maps),
    presence: applyChanges(base.presence, message.presence, known.presence),
    refusedTopics: message.refusedTopics ?? base.refusedTopics,
  }
  for (const changes of message.values ?? []) state = applyDetails(state, changes, shown, nowMs)
  return state
}

/** @param known The maps to which changes apply that are not whole. */
const applyChanges = (before: Maps, changes: readonly MapChanges[] = [], known = before): Maps =>
  changes.reduce((maps, { name, isWhole, set, deleted }) => {
    let map = (isWhole ? undefined : known.get(name)) ?? SortedMap.empty()
    for (const [key, value] of set) map = map.with(key, value)
    for (const key of deleted) map = map.without(key)
    return map.size === 0 ? maps.without(name) : maps.with(name, map)
  }, before)

/** Brings the writes of one member up to date with its values. */
const applyDetails = (state: FeedState, changes: MapChanges, shown: FeedState, nowMs: number): FeedState => {
  const { name: peer, isWhole, deleted, details = [] } = changes
  const isSameProcess = state.members.get(peer)?.generation === shown.members.get(peer)?.generation
  const writeOf = (key: string, version: number, remainingMs: number | undefined): Write => {
    const value = state.values.get(peer)?.get(key)
    const old = isSameProcess ? shown.writes.get(peer)?.get(key) : undefined
    // Another server may have another schema, and decode the same write differently.
    if (old?.version === version && jsonEqual(old.value as Json, value as Json)) return old
    return { peer, key, value, version, expiresAt: remainingMs === undefined ? undefined : nowMs + remainingMs }
  }
  let { writes, ends, nextExpiryAt } = state
  if (isWhole) writes = writes.without(peer)
  for (const key of deleted) writes = withoutKey(writes, peer, key)
  for (const { key, kind, version, remainingMs, reason } of details) {
    if (kind === 'set') {
      const write = writeOf(key, version, remainingMs)
      writes = withKey(writes, peer, key, write)
      nextExpiryAt = Math.min(nextExpiryAt, write.expiresAt ?? Infinity)
    } else ends = withKey(ends, peer, key, { kind, version, ...(reason && { reason }) })
  }
  return { ...state, writes, ends, nextExpiryAt }
}

/** Ends the values whose time has come. */
export const withoutExpired = (state: FeedState, nowMs: number): FeedState => {
  if (state.nextExpiryAt > nowMs) return state
  let { values, writes, ends } = state
  let nextExpiryAt = Infinity
  for (const ofMember of state.writes.values()) {
    for (const { peer, key, version, expiresAt = Infinity } of ofMember.values()) {
      if (expiresAt <= nowMs) {
        values = withoutKey(values, peer, key)
        writes = withoutKey(writes, peer, key)
        ends = withKey(ends, peer, key, { kind: 'expired', version })
      } else nextExpiryAt = Math.min(nextExpiryAt, expiresAt)
    }
  }
  return { ...state, values, writes, ends, nextExpiryAt }
}

const withKey = <V>(maps: Maps<V>, name: string, key: string, value: V): Maps<V> =>
  maps.with(name, (maps.get(name) ?? SortedMap.empty<V>()).with(key, value))

const withoutKey = <V>(maps: Maps<V>, name: string, key: string): Maps<V> =>
  maps.with(name, (maps.get(name) ?? SortedMap.empty<V>()).without(key))
