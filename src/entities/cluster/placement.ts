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
  of,
  startWith,
  Subject,
  switchMap,
  take,
} from 'rxjs'
import type { Report } from '../../api/diagnostic.js'
import { toolRole } from '../../api/members.js'
import { written$ } from '../../api/own-values.js'
import { perform } from '../../core/lib/operators.js'
import type { Gossip, Namespace, Peer, PeerName } from '../../index.js'
import { rankedByScore } from '../../lib/hash.js'
import { MemberHistory } from './member-history.js'
import {
  type Announcement,
  decodeAnnouncement,
  encodeAnnouncement,
  type Deregistration,
  registrationPrefix,
  mayHold,
} from './registration.js'
import {
  isSameReplicaSet,
  nameOf,
  newProcess,
  ownerIn,
  type Process,
  shardCount,
  type ReplicaSet,
  replicaSetSize,
} from './replica-set.js'
import type { Settings } from '../settings.js'
import { IncompatiblePeers } from './incompatible-peers.js'

/** A live process that may hold shards. */
interface Live {
  readonly process: Process
  readonly zone: string
  readonly isReady: boolean
  readonly isEnding: boolean
}

/** A farewell expires, because its node may stay. Its peers remember it. */
const farewellLifeMs = 60_000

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
  /** The live members with which this process cannot share entities. While there is one, no process is a candidate. */
  strangers: readonly Report[] = []
  /** Whether half of the members that may hold shards have failed, or more. */
  isMinority = false
  /** Whether this node was given a zone, and yet all candidates are in one. */
  lacksZones = false
  /** The peers that this node has not heard from since its entities began. */
  #unheard: readonly PeerName[] = []
  /** The members that this node knew by the time that it had heard from its peers. All others know this process from their start. */
  #olderMembers: ReadonlySet<PeerName> = new Set()
  readonly #acquaintances: MemberHistory
  readonly #strangers: IncompatiblePeers
  readonly #teams = new BehaviorSubject<readonly ReplicaSet[]>([])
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
    this.#key = registrationPrefix + type
    this.#acquaintances = new MemberHistory(gossip, keys)
    this.#strangers = new IncompatiblePeers(gossip, type, this.#hasStore)
  }

  /** The members that may be cut off with a newer copy of any shard. None of them counts for longer than the patience. */
  get awaited(): readonly PeerName[] {
    return [...this.#unheard, ...this.#acquaintances.lostWithin(this.settings.patienceMs)]
  }

  /**
   * The members that may have a configuration of a shard for which this process has none. A younger member begins no shard without a
   * promise of this process. So it counts only if it was in such a team, and members that keep joining delay no first takeover.
   */
  mayKnow(shard: number, promisedVoters: ReadonlySet<PeerName>): readonly PeerName[] {
    const live = this.live.map(nameOf).filter((name) => this.#olderMembers.has(name) || promisedVoters.has(name))
    return [...new Set([...live, ...this.missing, ...this.#acquaintances.goneWith(shard)])]
  }

  teamOf(shard: number): ReplicaSet {
    return this.#teams.value[shard] ?? []
  }

  /** The present team, and then its changes. */
  teamOf$(shard: number): Observable<ReplicaSet> {
    return this.#teams.pipe(
      map(() => this.teamOf(shard)),
      distinctUntilChanged(isSameReplicaSet),
    )
  }

  /** The present owner, and then its changes. `undefined` while no process can hold shards. */
  ownerOf$(shard: number): Observable<Process | undefined> {
    return this.teamOf$(shard).pipe(map(ownerIn), distinctUntilChanged())
  }

  /** Whether a member has failed, left, or ended its entities. */
  isGone(name: PeerName): boolean {
    return this.#acquaintances.isGone(name)
  }

  /** Publishes the marker of this process, and keeps the placement up to date. Subscribe once the node knows the members. */
  follow$(): Observable<never> {
    this.self = newProcess(this.gossip.name)
    // A process that starts among strangers ends. Its marker would stop them until then.
    const published$ = this.#findStrangers().length > 0 ? of(undefined) : this.#publish$()
    return published$.pipe(switchMap(() => this.#followMembers$()))
  }

  /** Gives up the shards of this process, as a node that drains does. */
  announceClosing$(): Observable<unknown> {
    this.#isClosing = true
    return this.#publish$()
  }

  /** Replaces the marker for good. */
  withdraw(farewell: Deregistration): void {
    if (this.#isWithdrawn) return
    this.#isWithdrawn = true
    if (this.keys.get(this.#key) === undefined) return
    try {
      this.keys.set(this.#key, encodeAnnouncement(farewell), { ttlMs: farewellLifeMs })
    } catch {
      // The node is full. Peers need a farewell only for a shard that has had no takeover yet.
      this.keys.delete(this.#key)
    }
  }

  #publish$(): Observable<unknown> {
    return written$(this.keys, () => {
      const own = this.gossip.members.get(this.gossip.name)
      if (this.#isWithdrawn || this.self === '' || own === undefined || !this.#hasRole(own)) return
      const marker = { process: this.self, isClosing: this.#isClosing, hasStore: this.#hasStore }
      this.keys.set(this.#key, encodeAnnouncement(marker))
    })
  }

  #followMembers$(): Observable<never> {
    const { gossip, keys } = this
    const peers = [...gossip.peers.keys()]
    const heard$ = merge(...peers.map((peer) => this.#hearFrom$(peer)))
    const unheard$ = heard$.pipe(ignoreElements(), startWith(peers), endWith([]))
    const changes$ = combineLatest({
      unheard: unheard$,
      members: gossip.members$,
      markers: keys.values$(this.#key),
      strangers: this.#strangers.changed$,
    })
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
    const hasMarker = (member: Peer): boolean => mayHold(this.#announcementOf(member))
    const members = [...this.gossip.members.values()].filter((member) => hasMarker(member) || this.#hasRole(member))
    const alive = members.filter(({ status }) => status === 'alive')
    const failed = members.filter(({ status }) => status === 'failed')
    this.strangers = this.#findStrangers()
    const live = alive.flatMap((member) => this.#asLive(member) ?? [])
    this.live = live.map(({ process }) => process)
    this.isSelfLive = this.live.includes(this.self)
    this.isMinority = failed.length >= alive.length
    // The larger side of a partition may have created this type since it was last heard.
    const missing = this.isMinority ? failed : failed.filter(hasMarker)
    this.missing = [...unheard, ...missing.map(({ name }) => name)]
    // The update that reports the last peer as heard is the first one that has all of its members.
    if (!this.hasHeardPeers) this.#olderMembers = new Set(this.gossip.members.keys())
    this.hasHeardPeers = unheard.length === 0
    this.#unheard = unheard
    // Half of the patience is enough, because the other side may have noticed the partition sooner.
    const hasReturn = this.live.some((one) => this.#acquaintances.downForMs(one) >= this.settings.patienceMs / 2)
    for (const member of this.gossip.members.values()) this.#remember(member)
    this.#place(this.strangers.length > 0 ? [] : candidatesAmong(live))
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

  #announcementOf({ name }: Peer): Announcement {
    return decodeAnnouncement(this.keys.value(name, this.#key))
  }

  #findStrangers(): Report[] {
    const alive = [...this.gossip.peers.values()].filter(({ status }) => status === 'alive')
    return alive.flatMap((peer) => this.#strangers.diagnose(peer.name, this.#announcementOf(peer)) ?? [])
  }

  #asLive(member: Peer): Live | undefined {
    const { name, zone, isReady, isDraining } = member
    const announcement = this.#announcementOf(member)
    if (announcement.kind !== 'marker' || this.strangers.some(({ peer }) => peer === name)) return undefined
    const { process, isClosing } = announcement.marker
    return { process, zone, isReady, isEnding: isDraining || isClosing }
  }

  #remember(member: Peer): void {
    const announcement = this.#announcementOf(member)
    if (announcement.kind === 'marker') this.#acquaintances.noteMarker(member, announcement.marker.process)
    if (announcement.kind === 'farewell') this.#acquaintances.noteFarewell(member.name, announcement.farewell)
  }

  #place(candidates: readonly Live[]): void {
    const processes = candidates.map(({ process }) => process)
    if (isSameReplicaSet(processes, this.candidates)) return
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
  if (ready.length < 2) return staying
  // It is also better than two voters in one zone. This node may see a process drain before it sees that the successor is ready.
  const zones = new Set(ready.map(({ zone }) => zone))
  const lacksZone = zones.size < replicaSetSize && zones.size < ready.length
  return lacksZone ? staying.filter(({ isReady, zone }) => isReady || !zones.has(zone)) : ready
}

/** The first process of each zone comes before all others. So the voters are in different zones where there are enough. */
const teamAmong = (ranked: readonly Live[]): ReplicaSet => {
  const firstByZone = new Map<string, Live>()
  for (const candidate of ranked) if (!firstByZone.has(candidate.zone)) firstByZone.set(candidate.zone, candidate)
  const preferred = new Set([...firstByZone.values(), ...ranked])
  return [...preferred].slice(0, replicaSetSize).map(({ process }) => process)
}
