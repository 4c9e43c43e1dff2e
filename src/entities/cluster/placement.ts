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

/** A deregistration expires, because its node may stay. Its peers remember it. */
const deregistrationLifeMs = 60_000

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
  incompatiblePeers: readonly Report[] = []
  /** Whether half of the members that may hold shards have failed, or more. */
  isMinority = false
  /** Whether this node was given a zone, and yet all candidates are in one. */
  lacksZones = false
  /** The peers that this node has not heard from since its entities began. */
  #unheard: readonly PeerName[] = []
  /** The members that this node knew by the time that it had heard from its peers. All others know this process from their start. */
  #olderMembers: ReadonlySet<PeerName> = new Set()
  readonly #acquaintances: MemberHistory
  readonly #incompatiblePeers: IncompatiblePeers
  readonly #replicaSets = new BehaviorSubject<readonly ReplicaSet[]>([])
  readonly #changed = new Subject<void>()
  readonly #returned = new Subject<void>()
  readonly #key: string
  #isClosing = false
  #isWithdrawn = false

  /** Emits when any of the properties may have changed. */
  readonly changed$ = this.#changed.asObservable()
  /** Emits when a process is live again after so long that either side may have begun a branch. The replica sets have changed before. */
  readonly returned$ = this.#returned.asObservable()

  constructor(
    private readonly gossip: Gossip,
    private readonly keys: Namespace,
    private readonly type: string,
    private readonly settings: Pick<Settings, 'role' | 'quorumTimeoutMs' | 'store'>,
  ) {
    this.#key = registrationPrefix + type
    this.#acquaintances = new MemberHistory(gossip, keys)
    this.#incompatiblePeers = new IncompatiblePeers(gossip, type, this.#hasStore)
  }

  /** The members that may be cut off with a newer replica of any shard. None of them counts for longer than the quorum timeout. */
  get awaited(): readonly PeerName[] {
    return [...this.#unheard, ...this.#acquaintances.lostWithin(this.settings.quorumTimeoutMs)]
  }

  /**
   * The members that may have a configuration of a shard for which this process has none. A younger member begins no shard without a
   * promise of this process. So it counts only if it was in such a replica set, and members that keep joining delay no first failover.
   */
  mayKnow(shard: number, promisedVoters: ReadonlySet<PeerName>): readonly PeerName[] {
    const live = this.live.map(nameOf).filter((name) => this.#olderMembers.has(name) || promisedVoters.has(name))
    return [...new Set([...live, ...this.missing, ...this.#acquaintances.goneWith(shard)])]
  }

  replicaSetOf(shard: number): ReplicaSet {
    return this.#replicaSets.value[shard] ?? []
  }

  /** The present replica set, and then its changes. */
  replicaSetOf$(shard: number): Observable<ReplicaSet> {
    return this.#replicaSets.pipe(
      map(() => this.replicaSetOf(shard)),
      distinctUntilChanged(isSameReplicaSet),
    )
  }

  /** The present owner, and then its changes. `undefined` while no process can hold shards. */
  ownerOf$(shard: number): Observable<Process | undefined> {
    return this.replicaSetOf$(shard).pipe(map(ownerIn), distinctUntilChanged())
  }

  /** Whether a member has failed, left, or ended its entities. */
  isGone(name: PeerName): boolean {
    return this.#acquaintances.isGone(name)
  }

  /** Publishes the registration of this process, and keeps the placement up to date. Subscribe once the node knows the members. */
  follow$(): Observable<never> {
    this.self = newProcess(this.gossip.name)
    // A process that starts among incompatible peers ends. Its registration would stop them until then.
    const published$ = this.#findIncompatiblePeers().length > 0 ? of(undefined) : this.#publish$()
    return published$.pipe(switchMap(() => this.#followMembers$()))
  }

  /** Gives up the shards of this process, as a node that drains does. */
  announceClosing$(): Observable<unknown> {
    this.#isClosing = true
    return this.#publish$()
  }

  /** Replaces the registration for good. */
  withdraw(deregistration: Deregistration): void {
    if (this.#isWithdrawn) return
    this.#isWithdrawn = true
    if (this.keys.get(this.#key) === undefined) return
    try {
      this.keys.set(this.#key, encodeAnnouncement(deregistration), { ttlMs: deregistrationLifeMs })
    } catch {
      // The node is full. Peers need a deregistration only for a shard that has had no failover yet.
      this.keys.delete(this.#key)
    }
  }

  #publish$(): Observable<unknown> {
    return written$(this.keys, () => {
      const own = this.gossip.members.get(this.gossip.name)
      if (this.#isWithdrawn || this.self === '' || own === undefined || !this.#hasRole(own)) return
      const registration = { process: this.self, isClosing: this.#isClosing, hasStore: this.#hasStore }
      this.keys.set(this.#key, encodeAnnouncement(registration))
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
      registrations: keys.values$(this.#key),
      incompatiblePeers: this.#incompatiblePeers.changed$,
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
    const hasRegistration = (member: Peer): boolean => mayHold(this.#announcementOf(member))
    const members = [...this.gossip.members.values()].filter(
      (member) => hasRegistration(member) || this.#hasRole(member),
    )
    const alive = members.filter(({ status }) => status === 'alive')
    const failed = members.filter(({ status }) => status === 'failed')
    this.incompatiblePeers = this.#findIncompatiblePeers()
    const live = alive.flatMap((member) => this.#asLive(member) ?? [])
    this.live = live.map(({ process }) => process)
    this.isSelfLive = this.live.includes(this.self)
    this.isMinority = failed.length >= alive.length
    // The larger side of a partition may have created this type since it was last heard.
    const missing = this.isMinority ? failed : failed.filter(hasRegistration)
    this.missing = [...unheard, ...missing.map(({ name }) => name)]
    // The update that reports the last peer as heard is the first one that has all of its members.
    if (!this.hasHeardPeers) this.#olderMembers = new Set(this.gossip.members.keys())
    this.hasHeardPeers = unheard.length === 0
    this.#unheard = unheard
    // Half of the quorum timeout is enough, because the other side may have noticed the partition sooner.
    const hasReturn = this.live.some((one) => this.#acquaintances.downForMs(one) >= this.settings.quorumTimeoutMs / 2)
    for (const member of this.gossip.members.values()) this.#remember(member)
    this.#place(this.incompatiblePeers.length > 0 ? [] : candidatesAmong(live))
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

  #findIncompatiblePeers(): Report[] {
    const alive = [...this.gossip.peers.values()].filter(({ status }) => status === 'alive')
    return alive.flatMap((peer) => this.#incompatiblePeers.diagnose(peer.name, this.#announcementOf(peer)) ?? [])
  }

  #asLive(member: Peer): Live | undefined {
    const { name, zone, isReady, isDraining } = member
    const announcement = this.#announcementOf(member)
    if (announcement.kind !== 'registration' || this.incompatiblePeers.some(({ peer }) => peer === name))
      return undefined
    const { process, isClosing } = announcement.registration
    return { process, zone, isReady, isEnding: isDraining || isClosing }
  }

  #remember(member: Peer): void {
    const announcement = this.#announcementOf(member)
    if (announcement.kind === 'registration')
      this.#acquaintances.noteRegistration(member, announcement.registration.process)
    if (announcement.kind === 'deregistration')
      this.#acquaintances.noteDeregistration(member.name, announcement.deregistration)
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
    this.#replicaSets.next(Array.from({ length: shardCount }, (_, shard) => replicaSetAmong(rankedFor(shard))))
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
const replicaSetAmong = (ranked: readonly Live[]): ReplicaSet => {
  const firstByZone = new Map<string, Live>()
  for (const candidate of ranked) if (!firstByZone.has(candidate.zone)) firstByZone.set(candidate.zone, candidate)
  const preferred = new Set([...firstByZone.values(), ...ranked])
  return [...preferred].slice(0, replicaSetSize).map(({ process }) => process)
}
