import type { Gossip, MembershipEvent, Peer } from 'grapevine-rx'
import { filter, map } from 'rxjs'
import type { ClusterStreams } from '../../../../../../src/gossip/node/contract/cluster-streams.js'
import { type Change, isKey, type Item, keys, type Source, type State, stateOf, type Stream } from '../source.js'

/** Adapts a member's node or an observer to `Source`. Call this before the node starts. */
export const nodeSource = (name: 'node' | 'observer', gossip: Gossip, isStrict: boolean): Source => {
  const reads: MemberReads = {
    value: (member, key) => gossip.value(member, key),
    peers: () => [...gossip.peers.keys()],
    live: () => liveNames(gossip.members.values()),
  }
  const write: Source['write'] = (key, item) =>
    item === undefined ? gossip.delete(key) : gossip.set(key, item, { ttlMs: item.ttlMs })
  return {
    name,
    isReady: () => true,
    isStrict: () => isStrict,
    streams: [...valueStreams(gossip, reads), ...membershipStreams(gossip, name === 'observer')],
    copies: { 'the values of the live members': () => valuesOf(reads.live(), reads.value) },
    ...(name === 'node' && { write }),
  }
}

/** A common interface for reading members' values, since nodes and browser clients expose them differently. */
export interface MemberReads {
  readonly value: (member: string, key: string) => unknown
  /** Returns the members whose values `updates$` emits. */
  readonly peers: () => readonly string[]
  readonly live: () => readonly string[]
}

export const liveNames = (members: Iterable<Pick<Peer, 'name' | 'status'>>): string[] =>
  [...members].filter(({ status }) => status === 'alive').map(({ name }) => name)

export const memberKey = (member: string, key: string): string => `${key} of ${member}`

export const valuesOf = (members: readonly string[], value: MemberReads['value'], ofKeys: readonly string[] = keys) =>
  stateOf(members.flatMap((member) => ofKeys.map((key) => [memberKey(member, key), value(member, key)] as const)))

/** Returns the streams to check: `updates$`, `values$` and `family$`. */
export const valueStreams = (
  streams: Pick<ClusterStreams, 'updates$' | 'values$' | 'family$'>,
  reads: MemberReads,
): Stream[] => {
  const flatten = (byKey: Iterable<readonly [string, ReadonlyMap<string, unknown>]>): State =>
    stateOf(
      [...byKey].flatMap(([key, values]) =>
        [...values].map(([member, value]) => [memberKey(member, key), value] as const),
      ),
    )
  const [key] = keys
  return [
    {
      name: 'updates$',
      read: () => valuesOf(reads.peers(), reads.value),
      beginsWith: 'the current values',
      changes$: streams.updates$.pipe(
        filter((update) => isKey(update.key)),
        map(({ peer, key, value, previous }) => ({ key: memberKey(peer, key), value, previous }) as Change),
      ),
    },
    {
      name: `values$('${key}')`,
      read: () => valuesOf(reads.live(), reads.value, [key]),
      states$: streams.values$(key).pipe(map((values) => flatten([[key, values]]))),
    },
    {
      name: `family$('item:*')`,
      read: () => valuesOf(reads.live(), reads.value),
      states$: streams.family$('item:*').pipe(map(flatten)),
    },
  ]
}

/** Returns the membership streams. They count as keyed state too, with each peer's status as the item id. */
const membershipStreams = (gossip: Gossip, isObserver: boolean): Stream[] => {
  const statusesOf = (peers: Iterable<Peer>): State =>
    stateOf([...peers].map(({ name, status }) => [name, itemOf(status)]))
  const announced = new Set<string>()
  gossip.membership$.subscribe(({ kind, peer }) =>
    kind === 'forgotten' ? announced.delete(peer) : announced.add(peer),
  )
  // An exception to the laws: if an observer never saw a peer alive, it lists the peer without emitting an event. That
  // includes a peer that it forgot because one source didn't know it, and then heard of again from another.
  const needsEvent = ({ name, status }: Peer): boolean => !isObserver || status === 'alive' || announced.has(name)
  return [
    {
      name: 'peers$',
      read: () => statusesOf(gossip.peers.values()),
      states$: gossip.peers$.pipe(map((peers) => statusesOf(peers.values()))),
    },
    {
      name: 'membership$',
      read: () => statusesOf([...gossip.peers.values()].filter(needsEvent)),
      beginsWith: 'a read',
      changes$: gossip.membership$.pipe(map(changeOf)),
    },
  ]
}

const changeOf = ({ kind, peer }: MembershipEvent): Change => {
  const status = kind === 'failed' || kind === 'left' ? kind : 'alive'
  return { key: peer, value: kind === 'forgotten' ? undefined : itemOf(status), previous: 'not told' }
}

const itemOf = (status: Peer['status']): Item => ({ id: status, tags: [] })
