import {
  BehaviorSubject,
  combineLatest,
  distinctUntilChanged,
  endWith,
  filter,
  ignoreElements,
  map,
  merge,
  type Observable,
  startWith,
  switchMap,
  take,
  tap,
} from 'rxjs'
import { toolRole } from '../api/members.js'
import { written$ } from '../api/own-values.js'
import { BoundedMap } from '../core/lib/bounded-map.js'
import type { Gossip, Namespace, Peer, PeerName } from '../index.js'
import { rankedByScore } from '../lib/hash.js'
import { randomId } from '../lib/random.js'
import { isSameTeam, nameOf, type Process, shardCount, type Team } from './protocol.js'

/** What each process publishes for a type. */
type Marker = { readonly id: string; readonly isClosing: boolean }

type Live = { readonly process: Process; readonly isReady: boolean; readonly isEnding: boolean }

const maxSeen = 1024

/** Where the shards should be, by this node's view of the cluster. Nodes may disagree, which only costs time. */
export class Placement {
  readonly #marker: Marker = { id: randomId(6), isClosing: false }
  readonly #teams = new BehaviorSubject<readonly Team[]>([])
  readonly #key: string
  #isWithdrawn = false
  self: Process = ''
  /** The live processes that may hold shards, also those that start or end. */
  live: readonly Process[] = []
  /** The processes that should hold shards. */
  candidates: readonly Process[] = []
  /** The members that may hold shards and have failed. Until the live members have sent their markers, they count, too. */
  missing: readonly PeerName[] = []
  /**
   * The members that have left, and may have handed over to peers that this node does not know: those that had failed before, and all
   * of them if they are at least as many as the live processes.
   */
  #departed: readonly PeerName[] = []
  /** The members that have been live processes, and whether each has failed since. */
  readonly #seen = new BoundedMap<PeerName, boolean>(maxSeen)

  constructor(
    private readonly gossip: Gossip,
    private readonly keys: Namespace,
    private readonly type: string,
    private readonly role: string | undefined,
  ) {
    this.#key = `process/${type}`
  }

  /** A process that closes gives up its shards, as one that drains does. */
  publish$(change?: Partial<Marker>): Observable<unknown> {
    Object.assign(this.#marker, change)
    return written$(this.keys, () => this.#isWithdrawn || this.keys.set(this.#key, this.#marker))
  }

  withdraw(): void {
    this.#isWithdrawn = true
    this.keys.delete(this.#key)
  }

  /** The members that may know a shard of which this process has never heard. */
  get mayKnowMore(): readonly PeerName[] {
    return [...this.live.map(nameOf), ...this.missing, ...this.#departed]
  }

  teamOf(shard: number): Team {
    return this.#teams.value[shard] ?? []
  }

  teamOf$(shard: number): Observable<Team> {
    return this.#teams.pipe(
      map(() => this.teamOf(shard)),
      distinctUntilChanged(isSameTeam),
    )
  }

  follow$(): Observable<unknown> {
    this.self = `${this.#marker.id} ${this.gossip.name}`
    return this.publish$().pipe(switchMap(() => this.#followMembers$()))
  }

  #followMembers$(): Observable<unknown> {
    const { gossip, keys } = this
    const peers = [...gossip.peers.keys()]
    const heard$ = merge(...peers.map((peer) => this.#hearFrom$(peer)))
    const unheard$ = heard$.pipe(ignoreElements(), startWith(peers), endWith([]))
    const changes$ = combineLatest([unheard$, gossip.members$, keys.values$(this.#key)])
    return changes$.pipe(tap(([unheard]) => this.#update(unheard)))
  }

  /** After this, at least one of two processes that start together knows the other. An exchange alone gives up in a partition. */
  #hearFrom$(peer: PeerName): Observable<unknown> {
    const { gossip, keys } = this
    const gone$ = gossip.members$.pipe(filter(() => gossip.members.get(peer)?.status !== 'alive'))
    const current$ = keys.isCurrent$(peer).pipe(filter(Boolean))
    return merge(keys.exchange$(peer), merge(current$, gone$).pipe(take(1)))
  }

  #update(unheard: readonly PeerName[]): void {
    const { gossip, keys, role, type } = this
    const mayHold = ({ roles }: Peer): boolean =>
      role === undefined ? !roles.includes(toolRole) : roles.includes(role)
    const markerOf = ({ name }: Peer) => keys.value(name, this.#key) as Marker | undefined
    const members = [...gossip.members.values()].filter(mayHold)
    const alive = members.filter(({ status }) => status === 'alive')
    const failed = members.filter(({ status }) => status === 'failed')
    // The larger side of a partition may have created this type since it was last heard.
    const missing = failed.length >= alive.length ? failed : failed.filter(markerOf)
    this.missing = [...unheard, ...missing.map(({ name }) => name)]
    const live = alive.flatMap((member): Live[] => {
      const marker = markerOf(member)
      if (marker === undefined) return []
      const { name, isReady, isDraining } = member
      return [{ process: `${marker.id} ${name}`, isReady, isEnding: isDraining || marker.isClosing }]
    })
    this.live = live.map(({ process }) => process)
    this.#noteDepartures(failed)
    const candidates = candidatesAmong(live).map(({ process }) => process)
    if (isSameTeam(candidates, this.candidates)) return
    this.candidates = candidates
    const names = candidates.map(nameOf)
    const teamOf = (shard: number): Team =>
      rankedByScore(`${type}/${shard}`, names)
        .slice(0, 3)
        .map((name) => candidates[names.indexOf(name)] as Process)
    this.#teams.next(Array.from({ length: shardCount }, (_, shard) => teamOf(shard)))
  }

  #noteDepartures(failed: readonly Peer[]): void {
    for (const process of this.live) this.#seen.set(nameOf(process), false)
    for (const { name } of failed) if (this.#seen.has(name)) this.#seen.set(name, true)
    // The node forgets a peer that has left sooner than a takeover runs out of patience.
    const left = [...this.#seen].filter(([name]) => (this.gossip.members.get(name)?.status ?? 'left') === 'left')
    this.#departed = left.filter(([, hasFailed]) => hasFailed || left.length >= this.live.length).map(([name]) => name)
  }
}

/** A process that starts is better than no backup. While all processes end, one of them takes everything. */
const candidatesAmong = (live: readonly Live[]): readonly Live[] => {
  const staying = live.filter(({ isEnding }) => !isEnding)
  if (staying.length === 0) return live.slice(0, 1)
  const ready = staying.filter(({ isReady }) => isReady)
  return ready.length >= 2 ? ready : staying
}
