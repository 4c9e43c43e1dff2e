import {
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
import { type Report, toolRole, written$ } from '../../../gossip/for-features.js'
import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import { highestScoring, rankedByScore } from '../../../lib/pure/hash.js'
import { perform } from '../../../lib/pure/operators.js'
import type { Gossip, Namespace, Peer, PeerName } from '../../../gossip/index.js'
import { IncompatiblePeers } from './incompatible-peers.js'
import { nameOf, newProcess, type Process } from './process.js'
import { decodeRegistration, encodeRegistration, registrationPrefix } from './registration.js'

const maxRemembered = 1024

/** A live process that has registered for the entity type. */
interface Host extends Pick<Peer, 'name' | 'zone' | 'isReady'> {
  readonly process: Process
  readonly isEnding: boolean
}

/**
 * Chooses the owner of each entity by rendezvous hashing over this node's view of the cluster. An owner only saves
 * conflicts and loads. Nodes may disagree about it, because the store decides between two writers.
 */
export class Placement {
  /** Empty until the node knows the members. */
  self: Process = ''
  /** The live registered processes, including those that are starting or leaving. */
  live: readonly Process[] = []
  /** The processes among which the owners are chosen. */
  candidates: readonly Process[] = []
  /** The two candidates that poll the store for due rows. They are the same for all types, which share one query. */
  pollers: readonly Process[] = []
  isSelfLive = false
  /** Whether this node has heard from all peers that it knew when it created this entity type. */
  hasHeardPeers = false
  /** The live members with which this process cannot share entities. While there is one, no process is a candidate. */
  incompatiblePeers: readonly Report[] = []
  /** When the candidates last changed, in Unix ms. */
  changedMs = 0
  #hosts = new Map<PeerName, Host>()
  #candidateNames: readonly PeerName[] = []
  /** The processes that this node has seen alive. */
  readonly #seen = new BoundedMap<Process, true>(maxRemembered)
  readonly #incompatiblePeers: IncompatiblePeers
  readonly #changed = new Subject<void>()
  readonly #key: string
  #storeId = ''
  #isClosing = false
  #isDeregistered = false

  /** Emits when any of the properties may have changed. */
  readonly changed$ = this.#changed.asObservable()

  constructor(
    private readonly gossip: Gossip,
    private readonly namespace: Namespace,
    private readonly type: string,
    private readonly role: string | undefined,
    private readonly clock = namespace.clock,
  ) {
    this.#key = registrationPrefix + type
    this.#incompatiblePeers = new IncompatiblePeers(gossip, type)
  }

  /** `undefined` while there is no candidate. */
  ownerOf(id: string): Process | undefined {
    const name = highestScoring(`${this.type}/${id}`, this.#candidateNames)
    return name === undefined ? undefined : this.#hosts.get(name)?.process
  }

  /** The present owner, and then its changes. */
  ownerOf$(id: string): Observable<Process | undefined> {
    return this.changed$.pipe(
      startWith(undefined),
      map(() => this.ownerOf(id)),
      distinctUntilChanged(),
    )
  }

  isOwnerOf(id: string): boolean {
    return this.ownerOf(id) === this.self
  }

  /** The process that serves an entity if its owner fails: this process if it can, or else the runner-up. */
  substituteFor(owner: Process, id: string): Process {
    if (this.isSelfLive && owner !== this.self) return this.self
    const [, runnerUp] = this.#firstTwo(rankedByScore(`${this.type}/${id}`, this.#candidateNames))
    return runnerUp ?? owner
  }

  /**
   * Whether a process has failed, left or closed the type. This is false for one that this node has never seen, because
   * what the node knows about that name may be about an earlier process.
   */
  isGone(process: Process): boolean {
    const isPredecessor = process !== this.self && nameOf(process) === this.gossip.name
    return isPredecessor || (this.#seen.has(process) && !this.live.includes(process))
  }

  /** Publishes the registration of this process, and keeps the placement up to date. Subscribe once the node knows the members. */
  follow$(storeId: string): Observable<never> {
    this.#storeId = storeId
    this.self = newProcess(this.gossip.name)
    // A process that starts among incompatible peers closes the type. Until then, its registration would block those
    // peers.
    const published$ = this.#findIncompatiblePeers().length > 0 ? of(undefined) : this.#publish$()
    return published$.pipe(switchMap(() => this.#followMembers$()))
  }

  /** Asks the peers to take over the entities of this process, as they do when its node drains. */
  publishClosing$(): Observable<unknown> {
    this.#isClosing = true
    return this.#publish$()
  }

  /** The process never registers again. */
  deregister(): void {
    this.#isDeregistered = true
    if (this.namespace.get(this.#key) !== undefined) this.namespace.delete(this.#key)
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
    const heard$ = merge(...[...gossip.peers.keys()].map((peer) => this.#hearFrom$(peer)))
    const changes$ = combineLatest({
      hasHeardPeers: heard$.pipe(ignoreElements(), startWith(gossip.peers.size === 0), endWith(true)),
      members: gossip.members$,
      registrations: namespace.values$(this.#key),
      incompatiblePeers: this.#incompatiblePeers.changed$,
    })
    return changes$.pipe(perform(({ hasHeardPeers }) => this.#update(hasHeardPeers)))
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

  #update(hasHeardPeers: boolean): void {
    this.hasHeardPeers = hasHeardPeers
    this.incompatiblePeers = this.#findIncompatiblePeers()
    const hosts = this.#liveMembers.flatMap((member) => this.#asHost(member) ?? [])
    this.#hosts = new Map(hosts.map((host) => [host.name, host]))
    this.live = hosts.map(({ process }) => process)
    this.isSelfLive = this.live.includes(this.self)
    for (const process of this.live) this.#seen.set(process, true)
    this.#place(this.incompatiblePeers.length > 0 ? [] : candidatesAmong(hosts))
    this.#changed.next()
  }

  #place(candidates: readonly Host[]): void {
    const processes = candidates.map(({ process }) => process)
    if (processes.join() === this.candidates.join()) return
    this.changedMs = this.clock().wallMs
    this.candidates = processes
    this.#candidateNames = candidates.map(({ name }) => name)
    this.pollers = this.#firstTwo(this.#candidateNames.toSorted())
  }

  /** The second is in another zone if possible, so that it does not fail together with the first. */
  #firstTwo(ranking: readonly PeerName[]): readonly Process[] {
    const [first, ...others] = ranking.flatMap((name) => this.#hosts.get(name) ?? [])
    const second = others.find(({ zone }) => zone !== first?.zone) ?? others[0]
    return [first, second].flatMap((host) => host?.process ?? [])
  }

  get #liveMembers(): Peer[] {
    return [...this.gossip.members.values()].filter(({ status }) => status === 'alive')
  }

  #hasRole({ roles }: Peer): boolean {
    return this.role === undefined ? !roles.includes(toolRole) : roles.includes(this.role)
  }

  #registrationOf(name: PeerName) {
    return decodeRegistration(this.namespace.value(name, this.#key))
  }

  #findIncompatiblePeers(): Report[] {
    return this.#liveMembers
      .filter(({ name }) => name !== this.gossip.name)
      .flatMap(({ name }) => this.#incompatiblePeers.diagnose(name, this.#registrationOf(name), this.#storeId) ?? [])
  }

  #asHost({ name, zone, isReady, isDraining }: Peer): Host | undefined {
    const published = this.#registrationOf(name)
    if (published.kind !== 'registration' || this.incompatiblePeers.some(({ peer }) => peer === name)) return undefined
    const { process, isClosing } = published.registration
    return { name, process, zone, isReady, isEnding: isDraining || isClosing }
  }
}

/**
 * The ready processes, because only they run event handlers, or else the starting ones. If all are leaving, the first
 * takes every entity, so that the others can exit.
 */
const candidatesAmong = (hosts: readonly Host[]): readonly Host[] => {
  const staying = hosts.filter(({ isEnding }) => !isEnding)
  const ready = staying.filter(({ isReady }) => isReady)
  return [ready, staying].find(({ length }) => length > 0) ?? hosts.slice(0, 1)
}
