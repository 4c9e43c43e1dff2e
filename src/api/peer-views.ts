import type { Clock } from '../core/lib/clock.js'
import { deepFreeze, type Json, jsonEqual } from '../core/lib/json.js'
import type { PeerName } from '../core/state/messages/message.js'
import type { GossipNode } from '../core/node.js'
import { isDraining, isReady, isStarting, type PeerState, rolesOf } from '../core/state/maps/peer-state.js'
import { ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'
import { isReserved } from './namespace.js'
import type { TypedValues } from './typed-values.js'
import type { Peer, ValuesOptions } from './types.js'

/** A decoded value and the JSON that it came from. */
export interface Decoded<T> {
  readonly value: T
  readonly json: Json
}

/** The application's view of the cluster: the peers that `membership$` has announced, and their values that pass validation. */
export class PeerViews<V extends object> {
  constructor(
    /** Returns `undefined` before the start. */
    private readonly node: () => GossipNode | undefined,
    private readonly values: TypedValues<V>,
    private readonly clock: Clock,
  ) {}

  /** The other nodes, by name. */
  peers(): ReadonlyMap<PeerName, Peer> {
    const announced = [...(this.node()?.peers.all() ?? [])].filter((replica) => replica.announced)
    return new Map(announced.map((replica) => [replica.name, this.#peerOf(replica)]))
  }

  /** All nodes including this one unless it is an observer, in the order of their names. */
  members(): ReadonlyMap<PeerName, Peer> {
    const node = this.node()
    const members = [...this.peers()]
    if (node?.isObserver === false) members.push([node.own.name, this.#peerOf(node.own)])
    return new Map(members.sort(byName))
  }

  #peerOf(state: PeerState): Peer {
    const { name, address, generation, status, statusSinceMs } = state
    const { monotonicMs, wallMs } = this.clock()
    const since = Math.round(wallMs - (monotonicMs - statusSinceMs))
    const work = { roles: rolesOf(state), isReady: isReady(state), isDraining: status === 'alive' && isDraining(state) }
    const peer = { name, address, generation, status, since, ...work }
    const lastFailure = this.node()?.peers.get(name)?.lastFailure
    return lastFailure === undefined ? peer : { ...peer, lastFailure }
  }

  /** A member's value. */
  decoded<K extends keyof V & string>(member: PeerName, key: K): Decoded<V[K]> | undefined {
    const state = this.#stateOf(member)
    return state === undefined ? undefined : this.#valueIn(state, key)
  }

  /** The values of a member under a prefix, without it. The keys of the application have none. */
  entries(member: PeerName, prefix = ''): ReadonlyMap<string, Decoded<unknown>> {
    const values = new Map<string, Decoded<unknown>>()
    for (const [key, json] of this.scan(member, prefix)) {
      const read = prefix === '' && isReserved(key) ? undefined : this.values.read(member, prefix + key, json)
      if (read !== undefined && 'value' in read) values.set(key, { value: read.value, json })
    }
    return values
  }

  /** The keys of a member that begin with a prefix, without it, and their JSON. Each pair is current when it is read. */
  *scan(member: PeerName, prefix: string): IterableIterator<[string, Json]> {
    for (const { key, kind, value, deadlineMs } of this.#stateOf(member)?.entries ?? []) {
      const isLive = kind === 'set' && (deadlineMs === Infinity || deadlineMs > this.clock().monotonicMs)
      if (isLive && key.startsWith(prefix)) yield [key.slice(prefix.length), deepFreeze(value)]
    }
  }

  /** The value of each live member that counts and has this key, in the order of their names. */
  byPeer<K extends keyof V & string>(
    key: K,
    counts: (member: PeerState) => boolean,
  ): ReadonlyMap<PeerName, Decoded<V[K]>> {
    const node = this.node()
    const values: [PeerName, Decoded<V[K]>][] = []
    for (const state of node === undefined ? [] : [node.own, ...node.peers.live]) {
      const decoded = counts(state) ? this.#valueIn(state, key) : undefined
      if (decoded !== undefined) values.push([state.name, decoded])
    }
    return new Map(values.sort(byName))
  }

  #valueIn<K extends keyof V & string>({ name, entries }: PeerState, key: K): Decoded<V[K]> | undefined {
    const json = entries.live(key, this.clock().monotonicMs)?.value
    if (json === undefined) return undefined
    const value = this.values.valueOf(name, key, json) as V[K] | undefined
    return value === undefined ? undefined : { value, json }
  }

  /** The state of this node, or of an announced peer. */
  #stateOf(member: PeerName): PeerState | undefined {
    const node = this.node()
    if (member === node?.own.name) return node.own
    const replica = node?.peers.get(member)
    return replica?.announced === true ? replica : undefined
  }
}

/** The test for the members that count in `values$`. Throws for options that only JavaScript lets through. */
export const memberFilter = (options: ValuesOptions = {}): ((member: PeerState) => boolean) => {
  const { role, includeDraining = true, includeStarting = true, ...others } = { ...options }
  const hasFlags = typeof includeDraining === 'boolean' && typeof includeStarting === 'boolean'
  if (typeof options !== 'object' || typeof (role ?? '') !== 'string' || !hasFlags || Object.keys(others).length > 0) {
    throw new ValueError(`values$ takes the options { role, includeDraining, includeStarting }, not ${show(options)}`)
  }
  return (member) =>
    (role === undefined || rolesOf(member).includes(role)) &&
    (includeDraining || !isDraining(member)) &&
    (includeStarting || !isStarting(member))
}

const byName = ([one]: [PeerName, unknown], [other]: [PeerName, unknown]): number => (one < other ? -1 : 1)

/** Compares two results of `byPeer` by their JSON, because decoded values may have any type. */
export const sameValues = <T>(a: ReadonlyMap<PeerName, Decoded<T>>, b: ReadonlyMap<PeerName, Decoded<T>>): boolean =>
  a.size === b.size && [...a].every(([peer, { json }]) => b.has(peer) && jsonEqual(json, b.get(peer)?.json ?? null))

/** Drops the JSON. */
export const valuesOf = <K, T>(decoded: ReadonlyMap<K, Decoded<T>>): ReadonlyMap<K, T> =>
  new Map([...decoded].map(([key, { value }]) => [key, value]))
