import { merge, tap } from 'rxjs'
import type { MembershipEvent } from '../../core/state/events.js'
import { formatAddress } from '../../core/lib/address.js'
import type { GossipInstance } from '../../api/gossip.js'
import type { Gossip, Peer } from '../../api/types.js'
import type { MemberView } from './message.js'
import { ChangedKeys, type FeedPart } from './part.js'

/** Every node has these methods, but the public type leaves them out. */
export type Source<V extends object> = Gossip<V> & Pick<GossipInstance<V>, 'allKeys' | 'visibleValue' | 'changedKeys$'>

/** The members, their events, and their values under the given keys; by default under all keys of the application. */
export const membersPart = <V extends object>(gossip: Source<V>, keys: readonly string[] | undefined): FeedPart => {
  const get = (member: string, key: string): unknown => gossip.visibleValue(member, key)
  const reader = { list: 'values', keys: (member: string) => keys ?? gossip.allKeys(member), get } as const
  const values = new ChangedKeys(reader, gossip.members.keys())
  const events: MembershipEvent[] = []
  /** The members that the subscriber knows, each as text. */
  const sent = new Map<string, string>()
  /** The latest members, until they are compared with `sent`. */
  let latest: ReadonlyMap<string, Peer> | undefined

  const addEvent = (event: MembershipEvent): void => {
    events.push(event)
    // no update reports the end of the values of an earlier generation
    if (event.kind === 'restarted' || event.kind === 'forgotten') values.addWhole(event.peer)
  }
  const takeMembers = (members: ReadonlyMap<string, Peer>): { members: MemberView[]; forgotten: string[] } => {
    const forgotten = [...sent.keys()].filter((name) => !members.has(name))
    for (const name of forgotten) sent.delete(name)
    const changed = [...members.values()].filter((peer) => sent.get(peer.name) !== textOf(peer))
    for (const peer of changed) sent.set(peer.name, textOf(peer))
    return { members: changed.map(viewOf), forgotten }
  }
  return {
    changes$: merge(
      gossip.membership$.pipe(tap(addEvent)),
      gossip.members$.pipe(tap((members) => (latest = members))),
      gossip.changedKeys$(keys).pipe(tap(({ peer, key }) => values.add(peer, key))),
    ),
    take: () => {
      const members = latest && takeMembers(latest)
      latest = undefined
      return { ...members, events: events.splice(0), changed: values.take() }
    },
  }
}

/** `since` is left out: it is computed from two clocks, and varies by a millisecond. */
const textOf = (peer: Peer): string => JSON.stringify({ ...peer, since: undefined })

const viewOf = ({ name, address, status, since, roles, isReady, isDraining, lastFailure }: Peer): MemberView => ({
  name,
  address: formatAddress(address),
  status,
  since,
  roles,
  isReady,
  isDraining,
  lastFailure,
})
