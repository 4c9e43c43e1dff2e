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
  Subject,
  switchMap,
  take,
} from 'rxjs'
import { toolRole } from '../api/members.js'
import { written$ } from '../api/own-values.js'
import { BoundedMap } from '../core/lib/bounded-map.js'
import { perform } from '../core/lib/operators.js'
import type { Gossip, Namespace, Peer, PeerName } from '../index.js'
import { rankedByScore } from '../lib/hash.js'
import {
  isSameTeam,
  nameOf,
  newProcess,
  ownerIn,
  type Process,
  shardCount,
  type Team,
  teamSize,
} from './protocol/teams.js'
import type { Settings } from './settings.js'

/** What each process that may hold shards publishes for a type. Each applies its own `role` to itself, so a deploy may change it. */
type Marker = { readonly process: Process; readonly isClosing: boolean; readonly hasStore: boolean }

/** A live process that may hold shards. */
interface Live {
  readonly process: Process
  readonly zone: string
  readonly isReady: boolean
  readonly isEnding: boolean
}

/** What this process remembers of a member that has been live. */
interface Acquaintance {
  readonly process: Process
  /** Since when it has been failed, by the scheduler. `undefined` unless it has failed since it was last live. */
  readonly failedSinceMs: number | undefined
}

const maxAcquaintances = 1024

/** Where the shards should be, by this node's view of the cluster. Nodes may disagree, which only costs time. */
export class Placement {
  /** Empty until the node knows the members. */
  self: Process = ''
  /** The live processes that may hold shards, also those that start or end. */
  live: readonly Process[] = []
  /** The processes that should hold shards. */
  candidates: readonly Process[] = []
  /** The members that may hold shards and have failed, and the peers that this node has not heard from yet. */
  missing: readonly PeerName[] = []
  /** Whether this process is among the live ones. */
  isSelfLive = false
  /** Whether this node has heard from all peers that it knew when it began. */
  hasHeardPeers = false
  /** The live members that have a store where this process has none, or the reverse. They do not count as live. */
  strangers: readonly PeerName[] = []
  /** Whether half of the members that may hold shards have failed, or more. */
  isMinority = false
  /** Whether this node was given a zone, and yet all candidates are in one. */
  lacksZones = false
  /**
   * The members that have left, and may have handed over to peers that this node does not know: those that had failed before, and all
   * of them if they are at least as many as the live processes.
   */
  #departed: readonly PeerName[] = []
  readonly #acquaintances = new BoundedMap<PeerName, Acquaintance>(maxAcquaintances)
  readonly #teams = new BehaviorSubject<readonly Team[]>([])
  readonly #changed = new Subject<void>()
  readonly #returned = new Subject<void>()
  readonly #key: string
  #isClosing = false
  #isWithdrawn = false

  /** Emits when any of the properties may have changed. */
  readonly changed$ = this.#changed.asObservable()
  /** Emits when a process is live again after so long that either side may have begun a branch. The teams have changed before. */
  readonly returned$ = this.#returned.asObservable()

  constructor(
    private readonly gossip: Gossip,
    private readonly keys: Namespace,
    private readonly type: string,
    private readonly settings: Pick<Settings, 'role' | 'patienceMs' | 'store'>,
  ) {
    this.#key = `process/${type}`
  }

  /** The members that may know a shard of which this process has never heard. */
  get mayKnowMore(): readonly PeerName[] {
    return [...this.live.map(nameOf), ...this.missing, ...this.#departed]
  }

  teamOf(shard: number): Team {
    return this.#teams.value[shard] ?? []
  }

  /** The present team, and then its changes. */
  teamOf$(shard: number): Observable<Team> {
    return this.#teams.pipe(
      map(() => this.teamOf(shard)),
      distinctUntilChanged(isSameTeam),
    )
  }

  /** The present owner, and then its changes. `undefined` while no process can hold shards. */
  ownerOf$(shard: number): Observable<Process | undefined> {
    return this.teamOf$(shard).pipe(map(ownerIn), distinctUntilChanged())
  }

  /** Whether gossip says that a member has failed or left. A member that this node has not heard of yet has not. */
  isDown(name: PeerName): boolean {
    const status = this.gossip.members.get(name)?.status
    return status === undefined ? this.#acquaintances.has(name) : status !== 'alive'
  }

  /** Publishes the marker of this process, and keeps the placement up to date. Subscribe once the node knows the members. */
  follow$(): Observable<never> {
    const { name, members } = this.gossip
    this.self = newProcess(name, members.get(name)?.generation ?? 0)
    return this.#publish$().pipe(switchMap(() => this.#followMembers$()))
  }

  /** Gives up the shards of this process, as a node that drains does. */
  announceClosing$(): Observable<unknown> {
    this.#isClosing = true
    return this.#publish$()
  }

  /** Removes the marker for good. */
  withdraw(): void {
    this.#isWithdrawn = true
    this.keys.delete(this.#key)
  }

  #publish$(): Observable<unknown> {
    return written$(this.keys, () => {
      const own = this.gossip.members.get(this.gossip.name)
      if (this.#isWithdrawn || this.self === '' || own === undefined || !this.#hasRole(own)) return
      const marker: Marker = { process: this.self, isClosing: this.#isClosing, hasStore: this.#hasStore }
      this.keys.set(this.#key, marker)
    })
  }

  #followMembers$(): Observable<never> {
    const { gossip, keys } = this
    const peers = [...gossip.peers.keys()]
    const heard$ = merge(...peers.map((peer) => this.#hearFrom$(peer)))
    const unheard$ = heard$.pipe(ignoreElements(), startWith(peers), endWith([]))
    const changes$ = combineLatest({ unheard: unheard$, members: gossip.members$, markers: keys.values$(this.#key) })
    return changes$.pipe(perform(({ unheard }) => this.#update(unheard)))
  }

  /** After this, at least one of two processes that start together knows the other. An exchange alone gives up in a partition. */
  #hearFrom$(peer: PeerName): Observable<unknown> {
    const { gossip, keys } = this
    const gone$ = gossip.members$.pipe(filter(() => gossip.members.get(peer)?.status !== 'alive'))
    const current$ = keys.isCurrent$(peer).pipe(filter(Boolean))
    return merge(keys.exchange$(peer), merge(current$, gone$).pipe(take(1)))
  }

  #update(unheard: readonly PeerName[]): void {
    const hasMarker = (member: Peer): boolean => this.#markerOf(member) !== undefined
    const members = [...this.gossip.members.values()].filter((member) => hasMarker(member) || this.#hasRole(member))
    const alive = members.filter(({ status }) => status === 'alive')
    const failed = members.filter(({ status }) => status === 'failed')
    const live = alive.flatMap((member) => this.#asLive(member) ?? [])
    this.live = live.map(({ process }) => process)
    this.isSelfLive = this.live.includes(this.self)
    this.hasHeardPeers = unheard.length === 0
    this.strangers = alive
      .filter((member) => this.#markerOf(member)?.hasStore === !this.#hasStore)
      .map(({ name }) => name)
    this.isMinority = failed.length >= alive.length
    // The larger side of a partition may have created this type since it was last heard.
    const missing = this.isMinority ? failed : failed.filter(hasMarker)
    this.missing = [...unheard, ...missing.map(({ name }) => name)]
    const hasReturn = this.live.some((process) => this.#isBackAfterLong(process))
    this.#remember(failed)
    this.#place(candidatesAmong(live))
    if (hasReturn) this.#returned.next()
    this.#changed.next()
  }

  get #hasStore(): boolean {
    return this.settings.store !== undefined
  }

  #hasRole({ roles }: Peer): boolean {
    const { role } = this.settings
    return role === undefined ? !roles.includes(toolRole) : roles.includes(role)
  }

  #markerOf({ name }: Peer): Marker | undefined {
    return this.keys.value(name, this.#key) as Marker | undefined
  }

  #asLive(member: Peer): Live | undefined {
    const marker = this.#markerOf(member)
    if (marker?.hasStore !== this.#hasStore) return undefined
    const { zone, isReady, isDraining } = member
    return { process: marker.process, zone, isReady, isEnding: isDraining || marker.isClosing }
  }

  /** Half of the patience is enough, because the other side may have noticed the partition sooner. */
  #isBackAfterLong(process: Process): boolean {
    const known = this.#acquaintances.get(nameOf(process))
    if (known?.process !== process || known.failedSinceMs === undefined) return false
    return this.keys.scheduler.now() - known.failedSinceMs >= this.settings.patienceMs / 2
  }

  /** The node forgets a peer that has left sooner than a takeover runs out of patience, so the placement keeps its own list. */
  #remember(failed: readonly Peer[]): void {
    const acquaintances = this.#acquaintances
    for (const process of this.live) acquaintances.set(nameOf(process), { process, failedSinceMs: undefined })
    for (const { name } of failed) {
      const known = acquaintances.get(name)
      if (known === undefined || known.failedSinceMs !== undefined) continue
      acquaintances.set(name, { ...known, failedSinceMs: this.keys.scheduler.now() })
    }
    const left = [...acquaintances].filter(([name]) => (this.gossip.members.get(name)?.status ?? 'left') === 'left')
    const haveMostLeft = left.length >= this.live.length
    this.#departed = left
      .filter(([, { failedSinceMs }]) => haveMostLeft || failedSinceMs !== undefined)
      .map(([name]) => name)
  }

  #place(candidates: readonly Live[]): void {
    const processes = candidates.map(({ process }) => process)
    if (isSameTeam(processes, this.candidates)) return
    this.candidates = processes
    this.lacksZones = this.keys.isZoneSet && new Set(candidates.map(({ zone }) => zone)).size === 1
    const byName = new Map(candidates.map((candidate) => [nameOf(candidate.process), candidate]))
    const names = [...byName.keys()]
    const rankedFor = (shard: number): Live[] =>
      rankedByScore(`${this.type}/${shard}`, names).flatMap((name) => byName.get(name) ?? [])
    this.#teams.next(Array.from({ length: shardCount }, (_, shard) => teamAmong(rankedFor(shard))))
  }
}

/** A process that starts is better than no backup. While all processes end, one of them takes everything. */
const candidatesAmong = (live: readonly Live[]): readonly Live[] => {
  const staying = live.filter(({ isEnding }) => !isEnding)
  if (staying.length === 0) return live.slice(0, 1)
  const ready = staying.filter(({ isReady }) => isReady)
  return ready.length >= 2 ? ready : staying
}

/** The first process of each zone comes before all others. So the voters are in different zones where there are enough. */
const teamAmong = (ranked: readonly Live[]): Team => {
  const firstByZone = new Map<string, Live>()
  for (const candidate of ranked) if (!firstByZone.has(candidate.zone)) firstByZone.set(candidate.zone, candidate)
  const preferred = new Set([...firstByZone.values(), ...ranked])
  return [...preferred].slice(0, teamSize).map(({ process }) => process)
}
