import { filter, merge, type Observable, tap } from 'rxjs'
import type { NodeInternals } from '../node/internals.js'
import { stateOf } from '../node/values/members.js'
import { isReserved } from '../node/runtime/typed-values.js'
import type { Gossip } from '../node/contract/types.js'
import type { MembershipEvent } from '../core/state/events.js'
import { isFamily, matchesKey } from '../../lib/key-family.js'
import { isStandardSchema, validatorOf } from '../../lib/schema.js'
import type { Backlog, FeedMap } from './backlog.js'
import type { FilterGuard } from './maps.js'
import type { ValueDetails } from './message.js'

/** Adds the members and their values under these keys or families to the backlog. Then emits whenever it adds a change. */
export const followMembers$ = (
  gossip: NodeInternals,
  shown: readonly string[] | 'all',
  backlog: Backlog,
  guard: FilterGuard,
): Observable<unknown> => {
  const { clock } = gossip.namespace('feed')
  const { schema } = gossip.config
  // Without a family, a change of another key causes no work.
  const exactKeys = shown === 'all' || shown.some(isFamily) ? undefined : shown
  const isNamed = (key: string): boolean => shown === 'all' || shown.some((name) => matchesKey(name, key))
  const isKnown = (key: string): boolean =>
    !isReserved(key) && (schema === undefined || validatorOf(schema, key) !== undefined)
  const isShown = (key: string): boolean => exactKeys !== undefined || (isNamed(key) && isKnown(key))

  // A value that is overdue stays until the node has expired it, because its renewal may wait in a socket.
  const entryOf = (member: string, key: string) =>
    isShown(key) ? stateOf(gossip.node, member)?.entries.get(key) : undefined
  function* keysOf(member: string): Iterable<string> {
    for (const { key } of stateOf(gossip.node, member)?.entries ?? []) yield key
  }
  /** The published JSON would not do, because it may have properties that this node's schema strips. */
  const encodedValueOf = (member: string, key: string): unknown => {
    const entry = entryOf(member, key)
    const value = entry?.kind === 'set' ? gossip.decode(key, entry.value) : undefined
    const validator = schema && validatorOf(schema, key)
    if (value === undefined || validator === undefined || isStandardSchema(validator)) return value
    const encoded = guard(() => ({ json: validator.encode(value) }))
    return encoded === false ? undefined : encoded.json
  }
  const detailsOf = (member: string, key: string, hasValue: boolean): ValueDetails | undefined => {
    const entry = entryOf(member, key)
    if (entry === undefined) return undefined
    const { kind, version, deadlineMs } = entry
    if (kind !== 'set') return { key, kind, version }
    if (!hasValue) return { key, kind: 'deleted', version, reason: 'invalid' }
    const remainingMs = Math.ceil(deadlineMs - clock().monotonicMs)
    return { key, kind, version, ...(remainingMs !== Infinity && { remainingMs }) }
  }
  const valuesOf = (name: string): FeedMap => ({
    list: 'values',
    name,
    keys: () => exactKeys ?? keysOf(name),
    get: (key) => encodedValueOf(name, key),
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
    gossip.revealedPeers$.pipe(tap((peer) => backlog.addMap(valuesOf(peer)))),
    gossip.changedKeys$(exactKeys).pipe(
      filter(({ key }) => isShown(key)),
      tap(({ peer, key, kind, version }) =>
        backlog.addKey(valuesOf(peer), key, kind === 'set' ? undefined : { key, kind, version }),
      ),
    ),
  )
}
