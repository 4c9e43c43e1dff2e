import { filter, merge, type Observable, tap } from 'rxjs'
import type { NodeInternals } from '../api/internals.js'
import { stateOf } from '../api/members.js'
import type { Gossip } from '../api/types.js'
import type { MembershipEvent } from '../core/state/events.js'
import { isFamily, matchesKey } from '../lib/key-family.js'
import type { Backlog, FeedMap } from './backlog.js'
import type { ValueDetails } from './message.js'

/** Adds the members and their values under these keys or families to the backlog. Then emits whenever it adds a change. */
export const followMembers$ = (
  gossip: NodeInternals,
  shown: readonly string[] | 'all',
  backlog: Backlog,
): Observable<unknown> => {
  const { clock } = gossip.namespace('feed')
  // Without a family, a change of another key causes no work.
  const exactKeys = shown === 'all' || shown.some(isFamily) ? undefined : shown
  const isShown = (key: string): boolean =>
    shown === 'all' || exactKeys !== undefined || shown.some((name) => matchesKey(name, key))

  const detailsOf = (member: string, key: string, hasValue: boolean): ValueDetails | undefined => {
    const entry = stateOf(gossip.node, member)?.entries.get(key)
    if (entry === undefined) return undefined
    const { kind, version, deadlineMs } = entry
    if (kind !== 'set') return { key, kind, version }
    const remainingMs = Math.ceil(deadlineMs - clock().monotonicMs)
    if (hasValue) return { key, kind, version, ...(remainingMs !== Infinity && { remainingMs }) }
    return remainingMs > 0 ? { key, kind: 'deleted', version, reason: 'invalid' } : { key, kind: 'expired', version }
  }
  const valuesOf = (name: string): FeedMap => ({
    list: 'values',
    name,
    keys: () => exactKeys ?? gossip.allKeys(name),
    get: (key) => (isShown(key) ? gossip.visibleValue(name, key) : undefined),
    detailsOf: (key, hasValue) => detailsOf(name, key, hasValue),
  })
  const addEvent = (event: MembershipEvent): void => {
    backlog.events.push(event)
    // One whole map ends all values of the earlier process, however many it had.
    if (event.kind === 'restarted' || event.kind === 'forgotten') backlog.addMap(valuesOf(event.peer))
  }
  const addMembers = (members: Gossip['members']): void => {
    backlog.members = members
  }

  for (const name of gossip.members.keys()) backlog.addMap(valuesOf(name))
  return merge(
    gossip.membership$.pipe(tap(addEvent)),
    gossip.members$.pipe(tap(addMembers)),
    gossip.changedKeys$(exactKeys).pipe(
      filter(({ key }) => isShown(key)),
      tap(({ peer, key }) => backlog.addKey(valuesOf(peer), key)),
    ),
  )
}
