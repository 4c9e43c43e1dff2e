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
import { scoresOf } from '../../core/lib/hash.js'
import { MemberHistory } from './member-history.js'
import {
  type RegistrationStatus,
  decodeRegistration,
  encodeRegistration,
  type Deregistration,
  registrationPrefix,
  mayHoldShards,
} from './registration.js'
import {
  isSameReplicaSet,
  nameOf,
  newProcess,
  ownerIn,
  type Process,
  shardCount,
  shardOf,
  replicasIn,
  type ReplicaSet,
} from './replica-set.js'
import type { EntitySettings } from '../settings.js'
import { IncompatiblePeers } from './incompatible-peers.js'
import { assignShards, candidatesAmong, type LiveProcess, noAssignment, replicaSetAmong } from './candidates.js'

/** The deregistration has a TTL, because the process may keep running after it closes this type. */
const deregistrationTtlMs = 60_000

interface MemberRegistration {
  readonly member: Peer
  readonly published: RegistrationStatus
}

const isAlive = ({ member }: MemberRegistration): boolean => member.status === 'alive'

/**
 * Assigns a replica set to each shard, or to each entity in a database, by rendezvous hashing over this node's view of the
 * cluster. Nodes may disagree for a while. That delays commands, but safety does not depend on it.
 */
export class Placement {
  /** Empty until the node knows the members. */
  self: Process = ''
  /** The live registered processes, including those that are starting or leaving. */
  live: readonly Process[] = []
  /** The names of all live members, including those that only send commands. */
  liveMembers: readonly PeerName[] = []
  /** The live processes from which the replica sets are chosen. */
  candidates: readonly Process[] = []
  /** The two candidates that poll a database for due rows. They are the same for all types, which share one query. */
  pollers: readonly Process[] = []
  /** The members that may hold shards and have failed, and the peers that this node has not heard from yet. */
  missing: readonly PeerName[] = []
  /** Whether this process is among the live ones. */
  isSelfLive = false
  /** Whether this process drains, or closes the type. */
  isSelfEnding = false
  /** Whether this node has heard from all peers that it knew when it created this entity type. */
  hasHeardPeers = false
  /** The live members with which this process cannot share entities. While there is one, no process is a candidate. */
  incompatiblePeers: readonly Report[] = []
  /** Whether at least half of the members that may host shards have failed. */
  isMinority = false
  /** Whether this node was given a zone, and yet all candidates are in one. */
  lacksZones = false
  /** When the replica sets last changed, in Unix ms. */
  changedMs = 0
  /** The candidates that are ready. */
  #ready: readonly Process[] = []
  /** The peers that this node has not heard from since it created this entity type. */
  #unheard: readonly PeerName[] = []
  /** The members that this node knew when `hasHeardPeers` became true. Later members know this process from their start. */
  #olderMembers: ReadonlySet<PeerName> = new Set()
  readonly #history: MemberHistory
  readonly #incompatiblePeers: IncompatiblePeers
  #assignment = noAssignment
  #candidateNames: readonly PeerName[] = []
  readonly #reassigned = new BehaviorSubject<void>(undefined)
  /** One subject for each shard, because a change of a member moves few of them. */
  readonly #replicaSets = Array.from({ length: shardCount }, () => new BehaviorSubject<ReplicaSet>([]))
  readonly #changed = new Subject<void>()
  readonly #returned = new Subject<void>()
  readonly #key: string
  #storeId: string | null = null
  #isClosing = false
  #isDeregistered = false

  /** Emits when any of the properties may have changed. */
  readonly changed$ = this.#changed.asObservable()
  /** Emits after the replica sets have changed, if a process returns so late that the two sides of a partition may have diverged. */
  readonly returned$ = this.#returned.asObservable()

  constructor(
    private readonly gossip: Gossip,
    private readonly namespace: Namespace,
    private readonly type: string,
    private readonly settings: Pick<EntitySettings, 'role' | 'quorumTimeoutMs' | 'prefersAvailability'>,
  ) {
    this.#key = registrationPrefix + type
    this.#history = new MemberHistory(gossip, namespace)
    this.#incompatiblePeers = new IncompatiblePeers(gossip, type)
  }

  /** The members that may be cut off with a newer replica of any shard. A failed member counts until the quorum timeout. */
  get awaited(): readonly PeerName[] {
    return [...this.#unheard, ...this.#history.lostWithin(this.settings.quorumTimeoutMs)]
  }

  /**
   * The members that may know the voters of a shard for which this process knows none.
   *
   * A member that joined later cannot create the shard without a Paxos promise from this process. So it counts only if it is
   * among `promisedVoters`, and a stream of joining members does not delay the first failover.
   */
  mayKnow(shard: number, promisedVoters: ReadonlySet<PeerName>): readonly PeerName[] {
    const live = this.live.map(nameOf).filter((name) => this.#olderMembers.has(name) || promisedVoters.has(name))
    return [...new Set([...live, ...this.missing, ...this.#history.goneWith(shard)])]
  }

  isOwnerOf(id: string): boolean {
    return this.ownerOfEntity(id) === this.self
  }

  /** With a database no data moves between owners, so each entity is placed by its id. That spreads them over any number of processes. */
  replicaSetOfEntity(id: string): ReplicaSet {
    if (this.#storeId === null) return this.replicaSetOf(shardOf(id))
    return replicaSetAmong(this.#assignment.candidates, scoresOf(`${this.type}/${id}`, this.#candidateNames))
  }

  ownerOfEntity(id: string): Process | undefined {
    return ownerIn(this.replicaSetOfEntity(id))
  }

  /** The present owner, and then its changes. `undefined` while there is no candidate. */
  ownerOfEntity$(id: string): Observable<Process | undefined> {
    return this.#reassigned.pipe(
      map(() => this.ownerOfEntity(id)),
      distinctUntilChanged(),
    )
  }

  replicaSetOf(shard: number): ReplicaSet {
    return this.#assignment.replicaSets[shard] ?? []
  }

  /** The present replica set, and then its changes. */
  replicaSetOf$(shard: number): Observable<ReplicaSet> {
    // This reads the assignment, because a subscriber may arrive while the subjects of earlier shards emit.
    return (this.#replicaSets[shard] as Observable<ReplicaSet>).pipe(
      map(() => this.replicaSetOf(shard)),
      distinctUntilChanged(isSameReplicaSet),
    )
  }

  /** The present owner, and then its changes. `undefined` while no process can hold shards. */
  ownerOf$(shard: number): Observable<Process | undefined> {
    return this.replicaSetOf$(shard).pipe(map(ownerIn), distinctUntilChanged())
  }

  /** Whether a member has failed, left or deregistered. */
  isGone(name: PeerName): boolean {
    return this.#history.isGone(name)
  }

  /** Whether a failed member may still be working. The larger side assumes a crash after the quorum timeout. */
  mayBeCutOff(name: PeerName): boolean {
    return (this.isMinority ? this.missing : this.awaited).includes(name)
  }

  /**
   * Publishes the registration of this process, and keeps the placement up to date. Subscribe once the node knows the members.
   *
   * @param storeId `null` with the replicated backend.
   */
  follow$(storeId: string | null): Observable<never> {
    this.#storeId = storeId
    this.self = newProcess(this.gossip.name)
    // A process that starts among incompatible peers closes the type. Until then, its registration would block those
    // peers.
    const published$ = this.#incompatibleAmong(this.#readMembers()).length > 0 ? of(undefined) : this.#publish$()
    return published$.pipe(switchMap(() => this.#followMembers$()))
  }

  /** Asks the peers to take over the shards of this process, as they do when its node drains. */
  publishClosing$(): Observable<unknown> {
    this.#isClosing = true
    return this.#publish$()
  }

  /** Replaces the registration. The process never registers again. */
  deregister(deregistration: Deregistration): void {
    if (this.#isDeregistered) return
    this.#isDeregistered = true
    if (this.namespace.get(this.#key) === undefined) return
    try {
      this.namespace.set(this.#key, encodeRegistration(deregistration), { ttlMs: deregistrationTtlMs })
    } catch {
      // The node's state is full. Peers need a deregistration only for a shard that has had no failover yet.
      this.namespace.delete(this.#key)
    }
  }

  #publish$(): Observable<unknown> {
    return written$(this.namespace, () => {
      const own = this.gossip.members.get(this.gossip.name)
      if (this.#isDeregistered || this.self === '' || own === undefined || !this.#hasRole(own)) return
      const registration = { process: this.self, isClosing: this.#isClosing, storeId: this.#storeId }
      this.namespace.set(this.#key, encodeRegistration(registration))
    })
  }

  #followMembers$(): Observable<never> {
    const { gossip, namespace } = this
    const peers = [...gossip.peers.keys()]
    const heard$ = merge(...peers.map((peer) => this.#hearFrom$(peer)))
    const unheard$ = heard$.pipe(ignoreElements(), startWith(peers), endWith([]))
    const changes$ = combineLatest({
      unheard: unheard$,
      members: gossip.members$,
      registrations: namespace.values$(this.#key),
      incompatiblePeers: this.#incompatiblePeers.changed$,
    })
    return changes$.pipe(perform(({ unheard }) => this.#update(unheard)))
  }

  /**
   * Completes after a gossip exchange with the peer, or when the peer is gone. Of two processes that start together, at
   * least one then knows the other. `exchange$` alone is not enough, because it gives up in a partition.
   */
  #hearFrom$(peer: PeerName): Observable<unknown> {
    const { gossip, namespace } = this
    const gone$ = gossip.members$.pipe(filter(() => gossip.members.get(peer)?.status !== 'alive'))
    const current$ = namespace.isCurrent$(peer).pipe(filter(Boolean))
    return merge(namespace.exchange$(peer), merge(current$, gone$).pipe(take(1)))
  }

  #update(unheard: readonly PeerName[]): void {
    const all = this.#readMembers()
    const hasRegistration = ({ published }: MemberRegistration): boolean => mayHoldShards(published)
    const hosts = all.filter((one) => hasRegistration(one) || this.#hasRole(one.member))
    const alive = hosts.filter(isAlive)
    const failed = hosts.filter(({ member }) => member.status === 'failed')
    this.incompatiblePeers = this.#incompatibleAmong(all)
    const live = alive.map((one) => this.#asLive(one)).filter((process) => process !== undefined)
    this.live = live.map(({ process }) => process)
    this.liveMembers = all.filter(isAlive).map(({ member }) => member.name)
    this.isSelfLive = this.live.includes(this.self)
    this.isSelfEnding = live.some(({ process, isEnding }) => process === this.self && isEnding)
    this.isMinority = failed.length >= alive.length
    // The larger side of a partition may have created this type since it was last heard.
    const missing = this.isMinority ? failed : failed.filter(hasRegistration)
    this.missing = [...unheard, ...missing.map(({ member }) => member.name)]
    // This includes the update in which the last peer is heard, because that peer may have brought more members.
    if (!this.hasHeardPeers) this.#olderMembers = new Set(this.gossip.members.keys())
    this.hasHeardPeers = unheard.length === 0
    this.#unheard = unheard
    // Half of the quorum timeout is enough, because the other side may have noticed the partition sooner. Entities
    // that prefer availability do not wait for that timeout.
    const forksAfterMs = this.settings.prefersAvailability ? 0 : this.settings.quorumTimeoutMs / 2
    const hasReturn = this.live.some((one) => this.#history.downForMs(one) > forksAfterMs)
    for (const one of all) this.#remember(one)
    this.#place(this.incompatiblePeers.length > 0 ? [] : candidatesAmong(live))
    if (hasReturn) this.#returned.next()
    this.#changed.next()
  }

  #hasRole({ roles }: Peer): boolean {
    const { role } = this.settings
    return role === undefined ? !roles.includes(toolRole) : roles.includes(role)
  }

  #readMembers(): MemberRegistration[] {
    return [...this.gossip.members.values()].map((member) => ({
      member,
      published: decodeRegistration(this.namespace.value(member.name, this.#key)),
    }))
  }

  #incompatibleAmong(all: readonly MemberRegistration[]): Report[] {
    const { name: ownName } = this.gossip
    return all
      .filter((one) => isAlive(one) && one.member.name !== ownName)
      .map(({ member, published }) => this.#incompatiblePeers.diagnose(member.name, published, this.#storeId))
      .filter((report) => report !== undefined)
  }

  #asLive({ member, published }: MemberRegistration): LiveProcess | undefined {
    const { name, zone, isReady, isDraining } = member
    if (published.kind !== 'registration' || this.incompatiblePeers.some(({ peer }) => peer === name)) return undefined
    const { process, isClosing } = published.registration
    return { process, zone, isReady, isEnding: isDraining || isClosing }
  }

  #remember({ member, published }: MemberRegistration): void {
    if (published.kind === 'registration') this.#history.noteRegistration(member, published.registration.process)
    if (published.kind === 'deregistration') this.#history.noteDeregistration(member.name, published.deregistration)
  }

  #place(candidates: readonly LiveProcess[]): void {
    const processes = candidates.map(({ process }) => process)
    const ready = candidates.filter(({ isReady }) => isReady).map(({ process }) => process)
    if (isSameReplicaSet(processes, this.candidates) && isSameReplicaSet(ready, this.#ready)) return
    this.#ready = ready
    this.changedMs = this.namespace.clock().wallMs
    this.candidates = processes
    this.pollers = replicasIn(replicaSetAmong(candidates))
    this.lacksZones = this.namespace.isZoneSet && new Set(candidates.map(({ zone }) => zone)).size === 1
    this.#candidateNames = processes.map(nameOf)
    this.#assignment =
      this.#storeId === null ? assignShards(this.type, candidates, this.#assignment) : { candidates, replicaSets: [] }
    this.#reassigned.next()
    this.#replicaSets.forEach((subject, shard) => {
      const replicaSet = this.replicaSetOf(shard)
      if (!isSameReplicaSet(replicaSet, subject.value)) subject.next(replicaSet)
    })
  }
}
